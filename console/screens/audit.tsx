/**
 * The audit log.
 */
import { api } from '../../src/platform/api';
import { acceptAuditGap, verifyAudit } from '../actions/access';
import { SELDOM_MS, useResource } from '../core/resources';
import { ActionButton } from '../dialogs/action-button';
import { Heading } from '../parts/layout';
import { Loaded } from '../parts/states';
import { Table } from '../parts/table';

const ENTRIES = 1000;

export function Audit() {
  return (
    <>
      <Heading
        title="Audit"
        note={<span class="muted">The last {ENTRIES} changes, logins and reads of passwords.</span>}
      >
        <ActionButton action={verifyAudit} />
        <ActionButton action={acceptAuditGap}>Accept gap</ActionButton>
      </Heading>
      <Loaded of={useResource(api('GET /audit', { count: ENTRIES }), SELDOM_MS)}>
        {(rows) => (
          <Table
            name="audit"
            rows={rows}
            keyOf={({ number }) => number}
            columns={[
              { title: 'Time', unit: 'time', value: ({ atMs }) => atMs },
              { title: 'By', value: ({ by }) => by },
              { title: 'From', value: ({ from }) => from, isOptional: true },
              { title: 'Request', value: ({ request }) => request },
              {
                title: 'Input',
                unit: 'code',
                value: ({ input }) => (input === null ? '' : JSON.stringify(input)),
                isOptional: true,
              },
              { title: 'Outcome', value: ({ outcome }) => outcome },
            ]}
          />
        )}
      </Loaded>
    </>
  );
}
