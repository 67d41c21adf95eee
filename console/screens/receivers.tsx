/**
 * The receivers of alerts, and the businesses that have none.
 */
import type { ReceiverView } from '../../src/platform/admin';
import { api } from '../../src/platform/api';
import { deleteReceiver, setReceiver, testReceiver } from '../actions/receivers';
import { useClusters, useRole } from '../core/fleet';
import { SELDOM_MS, useResource } from '../core/resources';
import { distinct } from '../core/words';
import { ActionButton } from '../dialogs/action-button';
import { Age, Block } from '../parts/layout';
import { Loaded, Notice } from '../parts/states';
import { Status } from '../parts/status';
import { Table, type Column } from '../parts/table';

const ALERTS = { critical: 'Critical alerts', warning: 'Critical alerts and warnings', info: 'All alerts' };

const COLUMNS: readonly Column<ReceiverView>[] = [
  { title: 'Receiver', value: ({ name }) => name },
  { title: 'Format', value: ({ format }) => format, isOptional: true },
  { title: 'To', unit: 'code', value: ({ origins }) => origins.join(' '), isOptional: true },
  {
    title: 'Gets',
    value: ({ business, severity }) => ALERTS[severity] + (business && ` of ${business}`),
    isOptional: true,
  },
  {
    title: 'Last message',
    value: ({ lastAttempt }) => lastAttempt?.failures.join('; ') ?? '',
    show: ({ lastAttempt: last }) =>
      last && (
        <>
          {last.failures.length > 0 ? <Status tone="critical">Failed</Status> : <Status tone="good">Accepted</Status>}{' '}
          <Age sinceMs={last.atMs} /> ago{' '}
          {last.failures.map((failure) => (
            <div>{failure}</div>
          ))}
        </>
      ),
  },
  {
    title: 'Actions',
    show: ({ name, setAtMs }) => (
      <>
        <ActionButton action={testReceiver} fixed={{ name }} kind="link">
          Test
        </ActionButton>
        {setAtMs > 0 && (
          <ActionButton action={deleteReceiver} fixed={{ name }} kind="link">
            Delete
          </ActionButton>
        )}
      </>
    ),
  },
];

export function Receivers() {
  const businesses = distinct((useClusters().data ?? []).map(({ spec }) => spec.business));
  // Only a receiver for all businesses gets the alerts that belong to none.
  if (useRole('admin')) businesses.push('the platform itself');
  return (
    <Block title="Receivers" tools={<ActionButton action={setReceiver} />}>
      <Loaded of={useResource(api('GET /receivers'), SELDOM_MS)}>
        {(rows) => {
          const unheard = businesses.filter((name) => !rows.some(({ business }) => ['', name].includes(business)));
          return (
            <>
              {(rows.length === 0 || unheard.length > 0) && (
                <Notice tone="warning" title="No receiver">
                  Alerts {rows.length > 0 && `of ${unheard.join(', ')} `}are only shown here and in the log. Nobody is
                  told.
                </Notice>
              )}
              {rows.length > 0 && <Table name="receivers" rows={rows} isPlain empty="" columns={COLUMNS} />}
            </>
          );
        }}
      </Loaded>
    </Block>
  );
}
