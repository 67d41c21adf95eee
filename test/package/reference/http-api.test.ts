/**
 * Generates docs/reference/http-api.md from the table of routes.
 */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { STATUSES } from '../../../src/operations';
import { NAME } from '../../../src/platform/admin/api/inputs';
import { ROUTES } from '../../../src/platform/admin/api/routes';
import { DEFAULT_SPEC, SPEC_FIELDS } from '../../../src/platform/admin/clusters/spec';
import { METRICS } from '../../../src/platform/admin/history/metrics';
import { expectCurrent } from '../../generated';

/** What the page reads of a schema of valibot. */
interface Schema {
  readonly type: string;
  readonly entries?: Record<string, Schema>;
  readonly wrapped?: Schema;
  readonly item?: Schema;
  readonly pipe?: Schema[];
  readonly options?: string[];
  readonly requirement?: number | number[];
  readonly default?: unknown;
}

const ERRORS: Record<keyof typeof STATUSES, string> = {
  invalid: 'The input is malformed, or a field is missing, unknown or out of range.',
  unauthenticated: 'The token or the password is missing, wrong or expired.',
  forbidden: 'The account lacks the role or the business.',
  'not-found': 'The route or the thing does not exist, or belongs to another business.',
  conflict: 'The present state does not allow it, for example while a task runs.',
  'plan-changed': 'Something has changed since the plan or the dry run. Make it again.',
  refused: 'The request is understood, but is unsafe or impossible.',
  unplaceable: 'No host can take one of the new nodes.',
  'too-many-attempts': 'Too many logins from this address have failed. Wait a minute.',
  internal: 'The log of cache-admin has the cause.',
  unavailable: 'A node, an agent or a file cannot be reached.',
};

const SPEC: Record<keyof typeof SPEC_FIELDS, string> = {
  name: 'the cluster',
  business: 'the label of the hosts that it may use',
  groups: 'masters, each with a part of the keys',
  replicas: 'replicas of each master',
  maxmemory: 'the memory for the data of each group',
  proxies: 'proxies',
  workers: 'processes of each proxy; 0 is one, without a supervisor',
  configs: 'config servers',
  balancer: 'the kind of load balancer',
  balancers: 'load balancers',
  'dns-name': 'the name in its URL; `none` removes it',
  urls: 'which URLs `slotcache clusters url` prints',
  'auto-replace': 'whether its nodes on a lost host are replaced without a person',
  release: 'an installed version; empty for that of each agent',
  drills: 'whether drills may cause failures',
  'when-full': 'whether a full group evicts keys or refuses writes',
  'backup-every': 'the time between scheduled backups',
  'backup-keep': 'how long a scheduled backup is kept',
  tls: 'whether clients and all links between the nodes use TLS',
  'tls-names': 'further DNS names and addresses for its certificate',
  settings: 'settings of the data nodes',
  'proxy-settings': 'settings of the proxies',
  'cluster-clients': 'whether clients of Redis Cluster can go straight to the data nodes',
  'database-count': 'the number of databases',
  databases: 'modes by the number of the database; others keep theirs',
};

const code = (value: string | number): string => `\`${value}\``;
const row = (...cells: (string | number)[]): string => `| ${cells.join(' | ')} |`;
const table = (head: string[], rows: string[]) => [row(...head), row(...head.map(() => '---')), ...rows].join('\n');

/** The schemas of these fields convert text with a function, which cannot be read. */
const CONVERTED: Partial<Record<string, string>> = {
  maxmemory: 'bytes, or a size from `16mb` to `32gb`',
  metrics: '[names of figures](#figures), separated by commas',
};

function valuesOf(schema: Schema): string {
  if (schema.wrapped) return valuesOf(schema.wrapped);
  if (schema === (NAME as unknown)) return 'name';
  if (schema.type === 'union' && !schema.pipe)
    return (schema.options as unknown as Schema[]).map(valuesOf).join(', or ');
  if ('literal' in schema) return code(schema.literal as string);
  if (schema.item) return `list, each: ${valuesOf(schema.item)}`;
  const stepsOf = (each: Schema): Schema[] => each.pipe?.flatMap(stepsOf) ?? [each];
  const step = (type: string) => stepsOf(schema).find((each) => each.type === type);
  const limit = (type: string) => step(type)?.requirement?.toLocaleString('en-US');
  const choices = step('picklist')?.options ?? (step('values')?.requirement as number[] | undefined);
  if (choices) return choices.map(code).join(', ');
  if (step('parse_json')) return 'list of text, as JSON';
  if (step('integer')) return `${limit('min_value')} to ${limit('max_value')}`;
  if (step('max_length')) return `text of ${limit('min_length') ?? 'up'} to ${limit('max_length')} characters`;
  const kind = { string: 'text', boolean: '`true`, `false`', record: 'object of names and values' }[
    step('record') ? 'record' : schema.type
  ];
  return kind ?? expect.fail(`the page cannot describe a schema of the type ${schema.type}`);
}

function fieldRow(name: string, schema: Schema, fallback = schema.default, ...more: string[]): string {
  const absent = !schema.wrapped ? 'required' : fallback === undefined ? 'optional' : code(JSON.stringify(fallback));
  return row(code(name), CONVERTED[name] ?? valuesOf(schema), absent, ...more);
}

function routeText(name: keyof typeof ROUTES): string {
  const { description, input, role } = ROUTES[name];
  const entries = (input as unknown as Schema | null)?.entries ?? {};
  const hasSpec = Object.keys(SPEC).every((field) => field in entries);
  const rows = Object.entries(entries).flatMap((field) => (hasSpec && field[0] in SPEC ? [] : fieldRow(...field)));
  return [
    `### ${code(name)}`,
    `${description} ${role === 'anyone' ? 'It needs no token.' : role.endsWith('-keys') ? `It needs [the right](../guides/platform/keys.md#the-right) to ${role.replace('-', ' ')}.` : `Role: ${role}.`}`,
    ...(hasSpec ? [`It takes [the fields of a cluster](#fields-of-a-cluster)${rows.length > 0 ? ', and:' : '.'}`] : []),
    ...(rows.length > 0 ? [table(['field', 'values', 'default'], rows)] : []),
  ].join('\n\n');
}

/** The comments between the rows of the table are the headings. */
const sections = readFileSync('src/platform/admin/api/routes.ts', 'utf8')
  .split(/^ {2}\/\/ /m)
  .slice(1)
  .map((text) => ({
    title: text.split('\n')[0],
    routes: (Object.keys(ROUTES) as (keyof typeof ROUTES)[]).filter((name) => text.includes(`'${name}':`)),
  }));
const errorRows = Object.entries(STATUSES).map(([name, status]) => row(status, code(name), ERRORS[name as never]));
const specRows = Object.entries(SPEC).map(([name, meaning]) =>
  fieldRow(name, SPEC_FIELDS[name as never], DEFAULT_SPEC[name as never], meaning),
);

const PAGE = `# The HTTP API of cache-admin

This page lists every request that cache-admin accepts, for programs that manage clusters. [The command line](cachectl.md) and the
console use the same API. \`npm run generate\` writes this page.

${sections.map(({ title }) => `[${title}](#${title.toLowerCase().replaceAll(' ', '-')})`).join(' ·\n')}

## Requests

After \`export CACHECTL_TOKEN=$(slotcache login alice)\`, this lists the clusters:

\`\`\`sh
curl -s -H "Authorization: Bearer $CACHECTL_TOKEN" http://127.0.0.1:6399/api/v1/clusters
\`\`\`

- All paths begin with \`/api/v1\`. A GET has its fields in the query, and any other request as a JSON object in the body.
- Success has the status 200. The answer is JSON unless the route says otherwise.
- Fields that end in \`Ms\` are milliseconds: a duration, or a time since 1970.
- A _name_ has up to 40 small letters, digits and hyphens.
- With \`format\`, \`json\` gives the data, \`html\` and \`csv\` give a file, and \`document\` gives the tables of that file as JSON.

A change of a cluster takes two requests. A route under \`/plans\` takes the \`name\` of the cluster,
returns a _plan_ with its steps, and changes nothing. Within
15 minutes, send its \`id\` as \`plan\` to \`POST /tasks\`. The _task_ that runs it has the same id: read \`GET /tasks/{id}\` until
its \`state\` is neither \`running\` nor \`rolling-back\`. Only \`succeeded\` means that the change was made.

## Authentication

Send a token in the header \`Authorization: Bearer <token>\`. \`POST /login\` gives one for a password, and \`POST /tokens\` one
that lasts longer. A token has the role of its account:

| role | may use the routes of |
| --- | --- |
| viewer | viewer |
| auditor | viewer, auditor |
| operator | viewer, operator |
| admin | all roles |

A _business_ is a label on hosts and clusters, such as the name of a team. A viewer or operator can be limited to some
businesses, and then sees only what belongs to them. Requests other than GET are written to the audit log.

## Errors

An error has the type \`application/problem+json\`. Programs should test \`code\`. \`detail\` is for people, and so is the list
\`hints\`, which some errors have.

\`\`\`json
{ "status": 404, "code": "not-found", "detail": "there is no cluster 'orders'" }
\`\`\`

${table(['status', 'code', 'meaning'], errorRows)}

${sections.flatMap(({ routes, title }) => [`## ${title}`, ...routes.map(routeText)]).join('\n\n')}

## Fields of a cluster

The defaults are those of a new cluster. In a change or a restore, a field that is left out keeps its value. \`business\`,
\`configs\` and \`balancer\` of an existing cluster cannot be changed.

${table(['field', 'values', 'default', 'meaning'], specRows)}

## Figures

The routes for series know ${METRICS.map(code).join(', ')}.

Measurements are merged until at most \`points\` are left. Without \`merge\`, latencies, lag and garbage collection keep their
peak, and the other figures their mean.
`;

test('the page on the HTTP API is current, and has every route', () => {
  expect(sections.flatMap(({ routes }) => routes)).toEqual(Object.keys(ROUTES));
  expectCurrent('docs/reference/http-api.md', PAGE);
});
