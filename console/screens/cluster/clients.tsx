/**
 * Who does what in a cluster, whichever way they have come in, and the buttons that stop them.
 */
import type { AnswerOf } from '../../../src/platform/admin';
import { api } from '../../../src/platform/api';
import { countText } from '../../../src/parts/documents';
import { addRules, closeConnections } from '../../actions/clients';
import { useResource } from '../../core/resources';
import { choiceParam } from '../../core/router';
import { counted, shortNode } from '../../core/words';
import { ActionButton } from '../../dialogs/action-button';
import { Block, Choices } from '../../parts/layout';
import { Loaded, Missing } from '../../parts/states';
import { Table, type Column } from '../../parts/table';
import type { TabProps } from './tab';

type Load = AnswerOf<'GET /clusters/{cluster}/load'>;
type Sender = Readonly<Record<'user' | 'name' | 'host', string>>;

const LOAD_MS = 2000;
const TABLES = { clients: 'Client', users: 'User', commands: 'Command', prefixes: 'Prefix', keys: 'Key' };
const WAYS = { proxy: 'proxy', direct: 'direct name', cluster: 'cluster client' };

export function Clients({ name: cluster }: TabProps) {
  return (
    <>
      <Loaded of={useResource(api('GET /clusters/{cluster}/load', { cluster }), LOAD_MS)}>
        {(load) => (
          <>
            <Busiest cluster={cluster} load={load} />
            <Usage cluster={cluster} load={load} />
            <Slow cluster={cluster} load={load} />
          </>
        )}
      </Loaded>
      <Connections cluster={cluster} />
    </>
  );
}

const useClients = (cluster: string) => useResource(api('GET /clusters/{cluster}/clients', { cluster }));

function Stop({ cluster, host, name, rules = '', user }: Sender & { cluster: string; rules?: string }) {
  if (user === '') return null;
  const fixed = { cluster, user, name, address: host, unnamed: name === '' ? 'yes' : '' };
  return (
    <>
      <ActionButton action={closeConnections} fixed={fixed} kind="link">
        Close
      </ActionButton>
      <ActionButton action={addRules} fixed={{ cluster, name: user }} initial={{ rules }} kind="link">
        Restrict
      </ActionButton>
    </>
  );
}

function Busiest({ cluster, load }: { cluster: string; load: Load }) {
  const by = choiceParam('by', Object.keys(TABLES) as (keyof typeof TABLES)[]);
  const { programs = [] } = useClients(cluster).data ?? {};
  // A row calls a client without a name by its host.
  const senderOf = ({ client, user }: Load['users'][number]): Sender =>
    programs.some(({ host, name }) => name === '' && host === client)
      ? { user, name: '', host: client }
      : { user, name: client, host: '' };
  return (
    <Block
      title="Load"
      note={`${countText(load.requests)} requests per second, estimated from samples`}
      tools={<Choices label="Load by" name="by" of={TABLES} />}
    >
      <Missing nodes={load.missing} />
      <Table
        name="load"
        rows={load[by]}
        keyOf={({ database, name }) => `${database} ${name}`}
        shownAtFirst={10}
        empty="Nothing stands out in the last seconds."
        columns={[
          { title: TABLES[by], unit: 'code', value: ({ name }) => name },
          {
            title: 'Mostly from',
            value: ({ client, user }) => (by === 'clients' ? user : by === 'users' ? client : `${client} (${user})`),
          },
          { title: 'Written/s', unit: 'bytes', value: ({ writtenBytes }) => writtenBytes, isOptional: true },
          { title: 'Traffic/s', unit: 'bytes', value: ({ bytes }) => bytes, isOptional: true },
          { title: 'Requests/s', unit: 'count', value: ({ requests }) => requests, hasBar: true },
          { title: 'Actions', show: (row) => <Stop cluster={cluster} {...senderOf(row)} /> },
        ]}
      />
    </Block>
  );
}

function Usage({ cluster, load }: { cluster: string; load: Load }) {
  const countsKeys = load.usage.some(({ kind }) => kind === 'rest');
  const rows = load.usage.filter(({ keys, kind }) => kind !== 'rest' || keys > 0);
  const ofKeys: Column<Load['usage'][number]>[] = [
    { title: 'Keys', unit: 'count', value: ({ keys }) => keys, isOptional: true },
    { title: 'Memory', unit: 'bytes', value: ({ bytes }) => bytes, hasBar: true },
    { title: 'Limit', unit: 'bytes', value: ({ limitBytes }) => limitBytes || null },
    { title: 'When full', value: ({ whenFull }) => whenFull || 'by the policy', isOptional: true },
    { title: 'Evicted', unit: 'count', value: ({ evictedKeys }) => evictedKeys, isOptional: true },
  ];
  return (
    <Block title="Users and caches" note="memory is counted without compression">
      <Table
        name="usage"
        rows={rows}
        keyOf={({ kind, name }) => `${kind} ${name}`}
        shownAtFirst={10}
        empty="No user is connected."
        columns={[
          {
            title: 'User',
            value: ({ kind, name }) => ({ user: name, cache: `cache ${name}`, rest: 'other keys' })[kind],
          },
          {
            title: 'Connections',
            unit: 'count',
            value: ({ connections, kind }) => (kind === 'user' ? connections : null),
          },
          ...(countsKeys ? ofKeys : []),
          { title: 'Refused', unit: 'count', value: ({ refusals }) => refusals, isOptional: true },
          { title: 'Delayed', unit: 'count', value: ({ delays }) => delays, isOptional: true },
          {
            title: 'Actions',
            show: ({ kind, name }) =>
              kind === 'user' && (
                <ActionButton action={addRules} fixed={{ cluster, name }} kind="link">
                  Limit
                </ActionButton>
              ),
          },
        ]}
      />
    </Block>
  );
}

function Slow({ cluster, load }: { cluster: string; load: Load }) {
  const rows = load.slow.map((row) => ({ ...row, host: row.address.replace(/^\[?(.*?)]?:\d+$/, '$1') }));
  return (
    <Block title="Slow commands" note="as the data nodes have logged them; values are left out">
      <Table
        name="senders of slow commands"
        rows={rows}
        keyOf={({ command, host, name, node, user }) => [node, user, name, host, command].join(' ')}
        shownAtFirst={5}
        empty="No command was slow."
        columns={[
          { title: 'Last', unit: 'time', value: ({ atMs }) => atMs, isOptional: true },
          { title: 'Command', unit: 'code', value: ({ command }) => command },
          { title: 'From', value: ({ host, name, user }) => (name || host) + (user && ` (${user})`) },
          { title: 'Node', value: ({ node }) => shortNode(node), isOptional: true },
          { title: 'Calls', unit: 'count', value: ({ count }) => count, isOptional: true },
          { title: 'Slowest', unit: 'ms', value: ({ durationMs }) => durationMs },
          {
            title: 'Actions',
            show: (row) => <Stop cluster={cluster} {...row} rules={`-${row.command.split(' ')[0].toLowerCase()}`} />,
          },
        ]}
      />
    </Block>
  );
}

const COMMON: readonly Column<Omit<Sender, 'host'> & { command: string; ageMs: number; idleMs: number }>[] = [
  { title: 'Name', unit: 'code', value: ({ name }) => name },
  { title: 'Last command', unit: 'code', value: ({ command }) => command, isOptional: true },
  { title: 'Age', unit: 'ms', value: ({ ageMs }) => ageMs, isOptional: true },
  { title: 'Idle', unit: 'ms', value: ({ idleMs }) => idleMs, isOptional: true },
];

function Connections({ cluster }: { cluster: string }) {
  const views = { programs: 'By program', each: 'Each' };
  return (
    <Loaded of={useClients(cluster)}>
      {({ clients, count, missing, programs }) => (
        <Block
          title={counted(count, 'connection')}
          note="behind a load balancer, the address is that of the load balancer"
          tools={<Choices label="Connections" name="show" of={views} />}
        >
          <Missing nodes={missing} />
          {choiceParam('show', Object.keys(views)) === 'programs' ? (
            <Table<(typeof programs)[number]>
              name="programs"
              rows={programs}
              keyOf={({ host, name, user, way }) => [user, name, host, way].join(' ')}
              empty="No client is connected."
              columns={[
                { title: 'Open', unit: 'count', value: ({ connections }) => connections },
                { title: 'Host', value: ({ host }) => host },
                { title: 'User', value: ({ user }) => user, isOptional: true },
                ...COMMON,
                { title: 'Way in', value: ({ way }) => WAYS[way], isOptional: true },
                { title: 'Actions', show: (row) => <Stop cluster={cluster} {...row} /> },
              ]}
            />
          ) : (
            <Table<(typeof clients)[number]>
              name="clients"
              rows={clients}
              empty="No client is connected."
              columns={[
                { title: 'Address', unit: 'code', value: ({ address }) => address },
                {
                  title: 'User',
                  value: ({ hasOldPassword, user }) => user + (hasOldPassword ? ' (old password)' : ''),
                },
                ...COMMON,
                { title: 'Library', value: ({ library }) => library, isOptional: true },
                { title: 'Node', value: ({ proxy }) => shortNode(proxy), isOptional: true },
                { title: 'Database', value: ({ database }) => database, isOptional: true },
                { title: 'Unread', unit: 'bytes', value: ({ unsentBytes }) => unsentBytes, isOptional: true },
              ]}
            />
          )}
          {clients.length < count && <p class="muted">The list of each has only {countText(clients.length)}.</p>}
        </Block>
      )}
    </Loaded>
  );
}
