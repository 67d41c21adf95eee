/**
 * A sentence of the API. The verbs of cachectl in its backticks become links to what does the same in the console.
 */
import { printable } from '../../src/parts/documents';
import { ACTIONS } from '../actions/all';
import { path } from '../core/paths';
import { screenParts } from '../core/router';
import { opening } from '../dialogs/action-button';

/** What the advice is about. By default that is the cluster or the node of the screen. */
interface Subject {
  cluster?: string | undefined;
  node?: string | undefined;
}

export function Advice({ of, ...given }: { of: string } & Subject) {
  const [section, name, tab, item] = screenParts.value;
  const cluster = given.cluster ?? (section === 'clusters' ? name : undefined);
  const node = given.node ?? (tab === 'topology' ? item : undefined);
  const parts = printable(of).split('`');
  return <>{parts.map((part, i) => (i % 2 === 1 ? <Verb words={part} cluster={cluster} node={node} /> : part))}</>;
}

function Verb({ cluster = '', node = '', words }: { words: string } & Subject) {
  const isMeant = (verb: string): boolean => `${words.replace(/^(cachectl|slotcache) /, '')} `.startsWith(`${verb} `);
  const page = pagesOf(cluster, node).find(([verb]) => isMeant(verb));
  if (page !== undefined)
    return (
      <a class="advice" href={page[2]}>
        {page[1]}
      </a>
    );
  const action = ACTIONS.find(({ verb }) => isMeant(verb));
  if (action === undefined) return <code>{words}</code>;
  // An option in the advice names the field that matters.
  const field = action.fields.find(({ name }) => words.split(' ').includes(`--${name}`));
  const chosen = action.fields.flatMap(({ choices, name }) =>
    typeof choices === 'object'
      ? choices.filter((choice) => words.endsWith(` ${choice}`)).map((choice) => [name, choice] as const)
      : [],
  );
  const open = (): void =>
    void (opening.value = { action, initial: { cluster, node, what: node, ...Object.fromEntries(chosen) } });
  return (
    <button type="button" class="advice" title={words} onClick={open}>
      {action.title}
      {field && `: ${field.label}`}
    </button>
  );
}

function pagesOf(cluster: string, node: string): (readonly [verb: string, text: string, address: string])[] {
  const tab = (part: string): string => (cluster === '' ? '#/clusters' : path`#/clusters/${cluster}/` + part);
  return [
    ['clusters log', 'the log of the node', tab(node === '' ? 'topology' : path`topology/${node}`)],
    ['clusters commands', 'Commands and errors', tab('performance?show=commands')],
    ['clusters clients', 'Clients', tab('clients')],
    ['clusters timeline', 'Timeline', tab('timeline')],
    ['clusters show', 'Topology', tab('topology')],
    ['users list', 'Users', tab('users')],
    ['failover reports', 'Failovers', tab('failovers')],
    ['clusters address', 'Address', tab('address')],
    ['certificates show', 'TLS', tab('tls')],
    ['imports show', 'Import', tab('import')],
    ['clusters health', 'Summary', tab('')],
    ['alerts list', 'Alerts', '#/alerts'],
    ['tasks list', 'Tasks', '#/tasks'],
    ['tasks show', 'Tasks', '#/tasks'],
    ['clusters backups status', 'Backups', '#/backups'],
    ['clusters backups list', 'Backups', '#/backups'],
  ];
}
