/**
 * What the clients of a cluster send, and which errors they get.
 */
import { api } from '../../../src/platform/api';
import { useResource } from '../../core/resources';
import { Block } from '../../parts/layout';
import { Loaded, Missing } from '../../parts/states';
import { Table, type Column } from '../../parts/table';

const COMMANDS_MS = 3000;
const COUNTS: readonly Column<{ count: number; perSecond: number | null }>[] = [
  { title: 'Total', unit: 'count', value: ({ count }) => count },
  { title: 'Per second', unit: 'count', value: ({ perSecond }) => perSecond, hasBar: true },
];

export function Commands({ cluster }: { cluster: string }) {
  return (
    <Loaded of={useResource(api('GET /clusters/{cluster}/commands', { cluster }), COMMANDS_MS)}>
      {({ commands, errors, missing }) => (
        <>
          <Missing nodes={missing} />
          <Block
            title="Commands by name"
            note="totals count from the start of each proxy, and include the checks of the platform"
          >
            <Table<(typeof commands)[number]>
              name="commands"
              rows={commands}
              keyOf={({ command }) => command}
              shownAtFirst={10}
              columns={[
                { title: 'Command', unit: 'code', value: ({ command }) => command },
                { title: 'Mean in data nodes', unit: 'ms', value: ({ meanMs }) => meanMs, isOptional: true },
                { title: 'Failed', unit: 'count', value: ({ failed }) => failed, isOptional: true },
                ...COUNTS,
              ]}
            />
          </Block>
          <Block title="Errors by kind" note="the first word of the reply">
            <Table<(typeof errors)[number]>
              name="errors"
              rows={errors}
              empty="No client has got an error."
              columns={[{ title: 'Error', unit: 'code', value: ({ kind }) => kind }, ...COUNTS]}
            />
          </Block>
        </>
      )}
    </Loaded>
  );
}
