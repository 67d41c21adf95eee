/**
 * The routes of cache-admin. Each row has the method and path, the role that is needed, the type of the answer, a
 * sentence for the reference page, and the input.
 *
 * http-server.ts turns a request into a value, and router.ts finds its row, checks token, role and input, and calls the
 * handler. Each part of the admin returns the handlers of its own routes. AdminNode joins them to `Handlers`, so a
 * missing handler or a wrong answer does not compile. Clients (src/platform/api) take only types from this file.
 */
import * as v from 'valibot';
import { DEPTH_MAX, TOP_MAX, type Comparison } from '../../analysis';
import { DAY_MS, HOUR_MS } from '../../../base';
import { parseTime } from '../../../parts/documents';
import { DATABASES_WITH_MODE_MAX, GROUP_ID_MAX, GROUPS_MAX } from '../../../slots';
import type { AccountDescription, Identity } from '../access/account-handlers';
import { KEY_RIGHTS, type NewToken, type Token } from '../access/accounts';
import type { AuditEntry } from '../access/audit';
import type { AuditCheck } from '../access/audit-handlers';
import type { AddressDescription } from '../addresses/handlers';
import type { AlertView } from '../alerts/alert-book';
import { RECEIVER_FIELDS, type ReceiverView } from '../alerts/receivers';
import type { Silence } from '../alerts/records';
import type { discoveryOf } from '../alerts/targets';
import type { AnalysisDescription, AnalysisRecord, SlotSizes } from '../analyses/records';
import type { BackupStatus, ListedBackup } from '../backups/handlers';
import type { Backup } from '../backups/records';
import type { Scan } from '../backups/storage';
import type { Ticket } from '../backups/transfers';
import type { CertificatesDescription } from '../certificates/handlers';
import type { ClusterDescription, ClusterSummary } from '../clusters/handlers';
import { SPEC, SPEC_FIELDS } from '../clusters/spec';
import type { CredentialsDescription } from '../credentials/handlers';
import { ACCESS_LEVELS, type UserDescription } from '../../../parts/acl';
import { KIND_NAMES } from '../drills/kinds';
import type { BlastRadius, DrillRecord, DrillSummary } from '../drills/records';
import type { ClusterHealthDetail, HealthOverview } from '../health/records';
import { METRICS, type Lines } from '../history/metrics';
import type { HostDescription, Invitation } from '../hosts/handlers';
import type { ImportPlan } from '../imports/handlers';
import { IMPORT_INPUT } from '../imports/input';
import type { ImportStatus } from '../imports/status';
import type { FoundKeys, KeyDescription, KeyLevel } from '../keys/answers';
import { DATABASE, KEY_FIELDS, KEY_TEXT } from '../keys/names';
import { VALUE_CURSOR } from '../keys/value-view';
import type { PreviewedPlan } from '../plans/handlers';
import type { Mistakes } from '../plans/mistakes';
import type { AdoptionDescription } from '../recovery/adoption';
import type { Orphan } from '../recovery/orphans';
import type { StateBackup } from '../recovery/state-backups';
import type { ReportComparison } from '../reports/comparison';
import type { Report, ReportRecord } from '../reports/records';
import type { ScheduledBackups } from '../single/backup-list';
import type { TaskDescription } from '../tasks/handlers';
import type { Timeline } from '../traffic/timeline';
import type {
  ClientConnections,
  CommandCounts,
  Failover,
  HotKeys,
  InfoField,
  Load,
  Migration,
  SlotMap,
  SlotOfKey,
  SlowCommands,
} from '../traffic/answers';
import { NAME, wholeNumber } from './inputs';
import {
  admin,
  anyone,
  auditor,
  keyReader,
  keyWriter,
  operator,
  ROLES,
  viewer,
  type Handler,
  type Requester,
} from './route';

const ANY_PASSWORD = v.pipe(v.string('must be text'), v.maxLength(1024));
const PASSWORD = v.pipe(ANY_PASSWORD, v.minLength(10, 'must have at least 10 characters'));
/** The default message would repeat a wrong value, which may have a password. */
const WORDS = v.pipe(
  v.array(v.pipe(v.string('must be text'), v.maxLength(65_536)), 'must be a list of words'),
  v.minLength(1),
  v.maxLength(2000),
);
const PATTERNS = v.pipe(
  v.string('must be text'),
  v.maxLength(4096),
  v.transform((text): string[] => text.match(/\S+/g) ?? []),
);
const NODE = v.pipe(v.string(), v.maxLength(100));
/** How many of the last items a list shows. */
const COUNT = v.optional(wholeNumber(1, 1_000_000), 20);
const GROUPS_MESSAGE = 'must be a list of one or more groups';
const KEY_CHARACTERS_MAX = 4096;
const TEXT = v.pipe(v.string('must be text'), v.maxLength(KEY_CHARACTERS_MAX));
const FILLED_TEXT = v.pipe(TEXT, v.nonEmpty('must not be empty'));
const SECONDS_MESSAGE = 'must be a number of seconds, or never';

const FORMATS = ['json', 'document', 'html', 'csv'] as const;
const EXPORT = { format: v.optional(v.picklist(FORMATS, 'must be json, document, html or csv'), 'json') };

const SILENCE_MS_MAX = 30 * DAY_MS;
const MATCHERS_MAX = 16;
const LINE = v.pipe(v.string(), v.maxLength(200), v.regex(/^\P{Cc}*$/u, 'must be one line of text'));
const FILLED_LINE = v.pipe(LINE, v.nonEmpty('must not be empty'));
/** valibot would drop the label `constructor` from a record, and so widen the silence. Therefore matchers are a list. */
const MATCHER = v.pipe(LINE, v.regex(/^[a-z]\w*=./i, 'must be label=value'));
const NEW_SILENCE = v.strictObject({
  matchers: v.pipe(v.array(MATCHER), v.nonEmpty('needs a matcher'), v.maxLength(MATCHERS_MAX)),
  durationMs: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(SILENCE_MS_MAX, 'must be at most 30 days')),
  reason: FILLED_LINE,
});

const RANGE_MS_MAX = 90 * DAY_MS;
/** The end of the year 9999. */
const TIME_MS_MAX = 253_402_300_799_999;
const POINTS_MAX = 5000;
const SERIES = {
  metrics: v.pipe(
    v.string('must be text'),
    v.transform((text) => [...new Set(text.split(','))]),
    v.array(v.picklist(METRICS, `must be one of ${METRICS.join(', ')}`)),
  ),
  rangeMs: v.optional(wholeNumber(1000, RANGE_MS_MAX), HOUR_MS),
  toMs: v.optional(wholeNumber(0, TIME_MS_MAX)),
  points: v.optional(wholeNumber(1, POINTS_MAX), 240),
  merge: v.optional(v.picklist(['mean', 'peak'], 'must be mean or peak')),
};

/** The first one is the default. */
function oneOf<const Name extends string>(...names: [Name, ...Name[]]) {
  return v.optional(v.picklist(names, `must be one of ${names.join(', ')}`), names[0]);
}

/** The comments between the rows are the headings of the reference page. */
export const ROUTES = {
  // Logging in
  'GET /setup': anyone<{ isNeeded: boolean }>('Says whether the first account has yet to be created.'),
  'POST /setup': anyone<NewToken>('Creates the first account, given the `token` in the file `setup-token`.').takes({
    token: v.string(),
    name: NAME,
    password: PASSWORD,
  }),
  'POST /login': anyone<NewToken>('Returns a token that lasts 12 hours.').takes({ name: NAME, password: ANY_PASSWORD }),
  'GET /me': viewer<Identity>('Returns the account of the token, with all roles that it includes.'),

  // Accounts and tokens
  'GET /accounts': auditor<AccountDescription[]>('Lists the accounts.'),
  'PUT /accounts/{name}': admin<AccountDescription>('Creates or changes an account; no `businesses` means all.').takes({
    role: v.picklist(ROLES),
    businesses: v.optional(v.array(NAME), []),
    keys: v.optional(v.picklist(KEY_RIGHTS, 'must be none, read or write')),
  }),
  'PUT /accounts/{name}/password': viewer<AccountDescription>(
    'Changes your password, given the old one, and ends your logins. An admin resets that of another account, which ends all its tokens.',
  ).takes({ password: PASSWORD, oldPassword: v.optional(ANY_PASSWORD, '') }),
  'DELETE /accounts/{name}': admin<AccountDescription>('Deletes an account with its tokens.'),
  'GET /tokens': viewer<Omit<Token, 'hash'>[]>('Lists your tokens; for an admin, those of all accounts.'),
  'POST /tokens': viewer<NewToken>('Returns a new token; only an admin may name another `account`.').takes({
    label: NAME,
    account: v.optional(NAME),
    days: v.optional(wholeNumber(1, 3650), 90),
  }),
  'DELETE /tokens/{id}': viewer<{ id: string }>('Revokes one of your tokens; an admin may revoke any.'),

  // The audit log
  'GET /audit': auditor<AuditEntry[]>('Lists the last entries, newest first; `by` chooses an account.').takes({
    count: COUNT,
    by: v.optional(v.string()),
  }),
  'GET /audit/verify': auditor<AuditCheck>('Checks that the log is unchanged, and contains an earlier `head`.').takes({
    head: v.optional(v.string()),
  }),
  'POST /audit/accept': admin<{ accepted: string[] }>('Records that entries are missing, as after a restore.').takes({
    reason: v.pipe(v.string(), v.nonEmpty(), v.maxLength(500)),
  }),

  // Hosts
  'GET /hosts': viewer<HostDescription[]>('Lists the hosts.'),
  'GET /hosts/{host}': viewer<HostDescription>('Returns a host with its memory, load and nodes.'),
  'POST /hosts': admin<Invitation>('Adds a host, and returns a token with which its agent can join once.').takes({
    name: NAME,
    zone: NAME,
    business: v.optional(NAME),
  }),
  'PATCH /hosts/{host}': admin<HostDescription>('Changes the business of a host, or bars new nodes from it.').takes({
    business: v.optional(NAME),
    isCordoned: v.optional(v.boolean()),
  }),
  'POST /hosts/{host}/drain': admin<HostDescription>('Cordons a host, and moves its nodes away in the background.'),
  'DELETE /hosts/{host}': admin<HostDescription>('Forgets an empty host, and refuses its agent.'),

  // Clusters
  'GET /cluster-settings': viewer<Partial<Record<string, { least: number; most: number; does: string }>>>(
    'The meaning and the limits of each setting of a control plane.',
  ),
  'GET /clusters': viewer<ClusterSummary[]>('Lists the clusters.'),
  'GET /clusters/{cluster}': viewer<ClusterDescription>('Returns a cluster with its nodes, problems and risks.'),
  'GET /clusters/{cluster}/urls': operator<string[]>(
    'Lists the URLs for clients, with the password; the audit log records it.',
  ),
  'GET /clusters/{cluster}/nodes/{node}/log': operator<string>('Returns the end of a log as plain text.').takes({
    lines: v.optional(wholeNumber(1, 1000), 50),
  }),
  'GET /clusters/{cluster}/nodes/{node}/info': operator<InfoField[]>('Returns INFO of a data node or a proxy.'),
  'GET /clusters/{cluster}/control': viewer<{ reply: unknown }>(
    'Sends a command that only reads to the config servers, such as `["GROUP","LIST"]`.',
  ).takes({ words: v.pipe(v.string(), v.parseJson(), WORDS) }),
  'POST /clusters/{cluster}/control': operator<{ reply: unknown }>(
    'Sends a command to the config servers, unless it adds or removes groups or nodes.',
  ).takes({ words: WORDS }),

  // Certificates
  'GET /clusters/{cluster}/certificates': viewer<CertificatesDescription>(
    'Describes the certificate and the authorities of a cluster, and which nodes have them.',
  ),
  'GET /clusters/{cluster}/certificates/authority': viewer<string>('Returns what clients must trust, as PEM.'),
  'POST /clusters/{cluster}/certificates/renew': operator<CertificatesDescription>(
    'Issues a new certificate, and with `authority` a new authority. The nodes load it afterwards.',
  ).takes({ authority: v.optional(v.boolean('must be true or false'), false) }),
  'POST /clusters/{cluster}/certificates/retire': operator<CertificatesDescription>('Gives up the former authorities.'),

  // Addresses
  'GET /clusters/{cluster}/address': viewer<AddressDescription>('Returns the entrances, and the state of the hook.'),
  'POST /clusters/{cluster}/address/announce': operator<AddressDescription>('Calls `address-hook` again.'),
  'POST /clusters/{cluster}/nodes/{node}/release': operator<AddressDescription>(
    'Removes a retiring load balancer, even if it has clients.',
  ),

  // Users and passwords of a cluster
  'GET /clusters/{cluster}/users': operator<UserDescription[]>('Lists the users of the proxies.'),
  'POST /clusters/{cluster}/users': operator<{ name: string }>(
    'Creates or changes a user; `keys` and `channels` are patterns, separated by blanks. `force` ends a password that is in use.',
  ).takes({
    name: v.pipe(
      v.string('must be text'),
      v.regex(/^[^\s\p{C}]{1,200}$/u, 'must be one word of at most 200 characters'),
    ),
    access: v.optional(v.picklist(ACCESS_LEVELS, 'must be full, write, read or off')),
    keys: v.optional(PATTERNS),
    channels: v.optional(PATTERNS),
    password: v.optional(PASSWORD),
    force: v.optional(v.boolean(), false),
  }),
  'GET /clusters/{cluster}/credentials': viewer<CredentialsDescription>(
    'Says whether the URL is restricted, and when former passwords end.',
  ),
  'DELETE /clusters/{cluster}/former-passwords': operator<{ count: number }>(
    'Ends the former passwords of the URL now; with `force`, even if they are in use.',
  ).takes({ force: v.optional(v.boolean(), false) }),
  'POST /plans/rotate-password': operator<PreviewedPlan>(
    'Plans a new password for the URL; the old one works for `graceMs`.',
  ).takes({
    name: NAME,
    graceMs: v.optional(wholeNumber(0, 365 * DAY_MS), DAY_MS),
  }),
  'POST /plans/rotate-secret': operator<PreviewedPlan>('Plans a new internal secret.').takes({ name: NAME }),

  // Traffic
  'GET /clusters/{cluster}/hot-keys': operator<HotKeys>('Estimates which keys get the most requests.'),
  'GET /clusters/{cluster}/slow-commands': operator<SlowCommands>('Merges the slow logs of the nodes.'),
  'GET /clusters/{cluster}/commands': viewer<CommandCounts>('Counts the commands by name, and the errors by kind.'),
  'GET /clusters/{cluster}/clients': operator<ClientConnections>('Lists the connections of applications.'),
  'POST /clusters/{cluster}/clients/close': operator<{ count: number }>(
    'Closes the connections that have all that is given; an empty `name` means those without one.',
  ).takes({ user: v.optional(FILLED_TEXT), name: v.optional(TEXT), address: v.optional(FILLED_TEXT) }),
  'GET /clusters/{cluster}/load': operator<Load>('Estimates the load by user, client, command, prefix and key.'),
  'GET /clusters/{cluster}/slots': viewer<SlotMap>('Returns the owner, the requests and the key count of each slot.'),
  'GET /clusters/{cluster}/slot-of': viewer<SlotOfKey>('Returns the slot and the group of a key.').takes({
    key: v.pipe(v.string(), v.maxLength(KEY_CHARACTERS_MAX, `must have at most ${KEY_CHARACTERS_MAX} characters`)),
    database: v.optional(wholeNumber(0, DATABASES_WITH_MODE_MAX - 1), 0),
  }),
  'GET /clusters/{cluster}/migration': viewer<Migration | null>('Returns the progress of slot moves, or null.'),
  'GET /clusters/{cluster}/failovers': viewer<Failover[]>('Lists the last changes of master with their phases.'),
  'GET /clusters/{cluster}/timeline': viewer<Timeline>('Lists the last alerts, failovers, tasks and restarts.').takes({
    count: COUNT,
    node: v.optional(NODE),
  }),

  // Keys
  'POST /clusters/{cluster}/keys/find': keyReader<FoundKeys>(
    'Finds some keys by name or pattern, in one `database` or all; its `cursor` continues.',
  ).takes({
    pattern: KEY_TEXT,
    database: v.optional(DATABASE),
    cursor: v.optional(v.pipe(v.string(), v.regex(/^\d{1,4}-\d{1,20}$/, 'must be from an earlier answer'))),
  }),
  'POST /clusters/{cluster}/keys/tree': keyReader<KeyLevel>(
    'Scans some keys under a `prefix` that contain `filter`, and sums them up by their next `:`; its `cursor` continues.',
  ).takes({
    prefix: v.optional(KEY_TEXT),
    filter: v.optional(KEY_TEXT),
    database: KEY_FIELDS.database,
    cursor: v.optional(v.pipe(v.string(), v.regex(/^\d{1,20}$/, 'must be from an earlier answer'))),
  }),
  'POST /clusters/{cluster}/keys/show': keyReader<KeyDescription>(
    'Returns a key with `count` rows of its value that contain `filter`; its `cursor` continues.',
  ).takes({
    ...KEY_FIELDS,
    count: v.optional(wholeNumber(1, 2000), 100),
    filter: v.optional(KEY_TEXT),
    cursor: v.optional(VALUE_CURSOR),
  }),
  'POST /clusters/{cluster}/keys/expire': keyWriter<{ ttlMs: number | null }>('Sets when a key expires.').takes({
    ...KEY_FIELDS,
    seconds: v.union([v.literal('never'), wholeNumber(1, 1_000_000_000)], SECONDS_MESSAGE),
  }),
  'POST /clusters/{cluster}/keys/delete': keyWriter<{ key: string; database: number }>('Deletes a key.').takes(
    KEY_FIELDS,
  ),

  // Plans
  'POST /plans/create': operator<PreviewedPlan>('Plans a new cluster, empty or with the data of a `backup`.').takes({
    ...SPEC_FIELDS,
    backup: v.optional(NAME),
  }),
  'POST /plans/check': operator<Mistakes>('The mistakes in the fields of a new cluster, by field.').checks(
    v.looseObject({}),
  ),
  'POST /plans/apply': operator<PreviewedPlan>('Plans a new cluster, or a change if it exists.').checks(SPEC),
  'POST /plans/set': operator<PreviewedPlan>('Plans a change; `force` allows less memory than the data need.').takes({
    ...SPEC_FIELDS,
    force: v.optional(v.boolean(), false),
  }),
  'POST /plans/move': operator<PreviewedPlan>('Plans to move `what` (a node, or all on a host) `to` a host.').takes({
    name: NAME,
    what: NODE,
    to: v.optional(NAME),
  }),
  'POST /plans/restart': operator<PreviewedPlan>('Plans to restart a node, or all but the load balancers.').takes({
    name: NAME,
    node: v.optional(NODE),
  }),
  'POST /plans/backup': operator<PreviewedPlan>('Plans a backup of a cluster.').takes({ name: NAME }),
  'POST /plans/restore': operator<PreviewedPlan>(
    'Plans to load the backup `from` into a cluster, after a `backup` of its present data.',
  ).takes({
    name: NAME,
    from: v.string(),
    flush: v.optional(v.boolean(), false),
    force: v.optional(v.boolean(), false),
    backup: v.optional(v.boolean(), true),
  }),
  'POST /plans/undo': operator<PreviewedPlan>(
    'Plans to bring back the keys that `match` as they were `at` a time, and says which would change.',
  ).takes({
    name: NAME,
    at: v.pipe(
      v.string('must be text'),
      v.isoTimestamp('must be a time such as 2027-01-31T14:20:05Z'),
      v.transform(parseTime),
      v.minValue(0, 'must be after 1970'),
    ),
    match: v.optional(FILLED_TEXT),
    databases: v.optional(v.array(wholeNumber(0, 2 ** 31 - 1), 'must be a list of numbers')),
    pass: v.optional(v.picklist(['earlier', 'later'], 'must be earlier or later')),
    ofRestore: v.optional(v.boolean(), false),
    onlyMissing: v.optional(v.boolean(), false),
    flush: v.optional(v.boolean(), false),
    force: v.optional(v.boolean(), false),
  }),
  'POST /plans/delete': operator<PreviewedPlan>('Plans to delete a cluster, after a last `backup`.').takes({
    name: NAME,
    backup: v.optional(v.boolean(), true),
  }),

  // Imports
  'GET /clusters/{cluster}/import': viewer<ImportStatus>('Returns the steps of an import, and the next action.'),
  'POST /plans/import': operator<ImportPlan>(
    'Tests the Redis at the URL `from` (or `to`), and plans a mirror and the copy. With `check` it only returns `findings`.',
  ).checks(IMPORT_INPUT),
  'POST /plans/finish-import': operator<PreviewedPlan>(
    'Plans to let the target answer, and to remove the mirror; `force` ignores other writers at the source.',
  ).takes({
    name: NAME,
    verify: v.optional(v.boolean(), true),
    force: v.optional(v.boolean(), false),
  }),
  'POST /plans/cancel-import': operator<PreviewedPlan>(
    'Plans to end an import at its source; `force` gives up the last changes.',
  ).takes({
    name: NAME,
    force: v.optional(v.boolean(), false),
  }),

  // Tasks
  'POST /tasks': operator<TaskDescription>('Runs a plan once, however often it is sent.').takes({ plan: NAME }),
  'GET /tasks': viewer<TaskDescription[]>('Lists the last tasks; `steps=open` omits the steps of ended ones.').takes({
    count: COUNT,
    steps: v.optional(v.picklist(['all', 'open'], 'must be all or open'), 'all'),
  }),
  'GET /tasks/{id}': viewer<TaskDescription>('Returns a task with its state and its steps.'),
  'POST /tasks/{id}/cancel': operator<TaskDescription>('Stops a task, and undoes what it has done.'),
  'POST /tasks/{id}/retry': operator<TaskDescription>('Continues a failed task, or its rollback.'),
  'POST /tasks/{id}/abandon': operator<TaskDescription>('Gives up a failed task, and leaves everything as it is.'),

  // Backups
  'GET /backups': viewer<ListedBackup[]>('Lists the backups, oldest first.'),
  'GET /backups/status': viewer<BackupStatus>('Returns the destination, and the schedule of each cluster.'),
  'POST /backups/scan': admin<Scan>('Checks that the files of all backups are there, and finds others.'),
  'POST /backups/{id}/export': operator<Ticket>(
    'Returns a `path` at which one GET, within a minute, gets the archive.',
  ),
  'POST /backups/import': operator<Ticket>(
    'Returns a `path` that takes one PUT of an archive, within a minute, and answers with the backup.',
  ).takes({ business: v.optional(NAME) }),
  'DELETE /backups/{id}': operator<Backup>('Deletes a backup with its files.'),

  // Recovery of the admin
  'GET /orphans': viewer<Orphan[]>('Lists the clusters with nodes that this admin does not manage.'),
  'GET /orphans/{cluster}': admin<AdoptionDescription>('Says what adopting a cluster would take over.'),
  'POST /orphans/{cluster}/adopt': admin<AdoptionDescription>(
    'Adopts a cluster; with `force`, despite objections.',
  ).takes({
    force: v.optional(v.boolean(), false),
  }),
  'GET /state-backups': admin<StateBackup[]>("Lists the backups of the admin's state, newest first."),
  'POST /state-backups': admin<StateBackup>('Backs the state up now.'),
  'POST /state-backups/{id}/restore': admin<{ clusters: string[] }>(
    'Restores the state of a lost admin into a new one.',
  ),

  // Health and history
  'GET /health': viewer<HealthOverview>('Returns the scores of all clusters and hosts, lowest first.'),
  'GET /clusters/{cluster}/health': viewer<ClusterHealthDetail>('Explains the score of a cluster, with advice.'),
  'GET /series': viewer<Lines>('Returns figures of all clusters for the `rangeMs` before `toMs` or now.').takes({
    ...SERIES,
    by: oneOf('all', 'cluster'),
  }),
  'GET /clusters/{cluster}/series': viewer<Lines>('Returns figures of one cluster over time.').takes({
    ...SERIES,
    by: oneOf('cluster', 'group', 'proxy', 'server'),
  }),
  'GET /hosts/{host}/series': viewer<Lines>('Returns figures of one host over time.').takes(SERIES),

  // Alerts
  'GET /alerts': viewer<AlertView[]>('Lists the alerts that fire or are pending.'),
  'GET /alerts/history': viewer<AlertView[]>('Lists the alerts that have ended, newest first.'),
  'POST /alerts/{id}/ack': operator<AlertView['acknowledged']>('Acknowledges a firing alert.').checks(
    v.strictObject({ note: v.optional(LINE, '') }),
  ),
  'GET /silences': viewer<Silence[]>('Lists the silences that have not ended.'),
  'POST /silences': operator<Silence>('Mutes the alerts that have all these labels, each as `label=value`.').checks(
    NEW_SILENCE,
  ),
  'DELETE /silences/{id}': operator<Silence>('Ends a silence.'),
  'GET /receivers': viewer<ReceiverView[]>('Lists the receivers of alerts, without their secrets.'),
  'PUT /receivers/{name}': admin<ReceiverView>('Adds or replaces a receiver; no `business` means all.').takes(
    RECEIVER_FIELDS,
  ),
  'POST /receivers/{name}/test': operator<ReceiverView>('Sends a test message, and fails unless it is accepted.'),
  'DELETE /receivers/{name}': admin<ReceiverView>('Deletes a receiver.'),

  // Monitoring
  'GET /metrics': viewer<string>('Returns the metrics of the admin in the text format of Prometheus.'),
  'GET /sd/prometheus': viewer<ReturnType<typeof discoveryOf>>('Lists targets for `http_sd_configs` of Prometheus.'),
  'GET /alert-rules': viewer<string>('Returns the alert rules as a rule file for Prometheus.'),
  'GET /dashboard': viewer<object>('Returns a dashboard for Grafana.'),
  'GET /events': viewer<never>('Streams server-sent events for five minutes; each names a topic that has changed.'),

  // Drills
  'POST /clusters/{cluster}/drills': operator<BlastRadius | DrillRecord>(
    'With `dryRun`, says which `nodes` a drill would hit; given those, starts the drill.',
  ).takes({
    kind: v.picklist(KIND_NAMES, `must be one of ${KIND_NAMES.join(', ')}`),
    group: v.optional(wholeNumber(0, GROUP_ID_MAX)),
    zone: v.optional(NAME),
    seconds: v.optional(wholeNumber(1, 600), 30),
    dryRun: v.optional(v.boolean(), false),
    nodes: v.optional(v.array(v.string())),
  }),
  'GET /drills': viewer<DrillSummary[]>('Lists the drills, newest first.'),
  'GET /drills/{id}': viewer<DrillRecord>('Returns a drill with its report.').checks(v.object(EXPORT)),
  'POST /drills/{id}/abort': operator<DrillRecord>('Ends the fault of a running drill.'),
  'GET /drill-scores': viewer<DrillSummary[]>('Lists the last result for each cluster and kind of drill.'),

  // Analyses
  'POST /clusters/{cluster}/analyses': operator<AnalysisRecord>('Queues an analysis of the keys of a cluster.').takes({
    depth: v.optional(wholeNumber(1, DEPTH_MAX)),
    delimiters: v.optional(v.string('must be text')),
    top: v.optional(wholeNumber(1, TOP_MAX)),
    prefix: v.optional(v.string('must be text')),
    groups: v.optional(
      v.pipe(
        v.array(wholeNumber(0, GROUP_ID_MAX), GROUPS_MESSAGE),
        v.nonEmpty(GROUPS_MESSAGE),
        v.maxLength(GROUPS_MAX, GROUPS_MESSAGE),
      ),
    ),
    allowMaster: v.optional(v.boolean('must be true or false'), false),
  }),
  'GET /analyses': viewer<AnalysisRecord[]>('Lists the analyses without their results, newest first.'),
  'GET /analyses/{id}': operator<AnalysisDescription>('Returns an analysis with its result.').takes(EXPORT),
  'GET /analyses/{id}/compare/{older}': operator<Comparison>('Compares two analyses.').takes(EXPORT),
  'POST /analyses/{id}/cancel': operator<AnalysisRecord>('Stops an analysis that is queued or running.'),
  'DELETE /analyses/{id}': operator<AnalysisRecord>('Deletes an analysis with its result.'),
  'GET /clusters/{cluster}/slot-sizes': viewer<SlotSizes | null>('Returns the sizes of slots, if they were analysed.'),

  // Reports
  'POST /reports': operator<ReportRecord>('Makes and stores a resource report on the last `days`.').takes({
    days: v.optional(wholeNumber(1, 90), 1),
    business: v.optional(NAME),
    cluster: v.optional(NAME),
    host: v.optional(NAME),
  }),
  'GET /reports': viewer<ReportRecord[]>('Lists the stored reports, newest first.'),
  'GET /reports/{id}': viewer<Report>('Returns a report.').takes(EXPORT),
  'GET /reports/{id}/compare/{older}': viewer<ReportComparison>('Compares two reports.').takes(EXPORT),
  'DELETE /reports/{id}': operator<ReportRecord>('Deletes a report.'),
};

/** `cachectl console` serves some of the admin's routes, and these. */
export const ALL_ROUTES = {
  ...ROUTES,
  'GET /settings': viewer<
    (Record<'name' | 'value' | 'of' | 'source', string> & { only: readonly string[]; choices?: string[] })[]
  >('Lists the values that the settings have now, and where each comes from.'),
  'GET /scheduled-backups': viewer<ScheduledBackups | null>('Lists the backups; null if there is no destination.'),
  'GET /changes': viewer<{ id: string; title: string; state: 'running' | 'done' | 'failed'; text: string }[]>(
    'Returns how far the last new shape and the last undo are.',
  ),
  'POST /changes': operator<string[]>('Runs a verb of cachectl; with `dryRun`, says what it would do.').takes({
    verb: v.picklist(['groups switch', 'settings set', 'shape', 'backups restore']),
    args: v.array(v.string()),
    options: v.record(
      v.picklist([
        'to',
        'force',
        'server',
        'proxy',
        'groups',
        'replicas',
        'at',
        'match',
        'database',
        'earlier',
        'later',
        'ofRestore',
        'onlyMissing',
        'flush',
      ]),
      v.union([v.string(), v.boolean()]),
    ),
    dryRun: v.boolean(),
    /** The page names the preview of an undo, and repeats that name to confirm it. So it never confirms that of another page. */
    preview: v.optional(LINE),
  }),
};

/** The method, and the path below /api/v1 with its parameters in braces. */
export type RouteName = keyof typeof ALL_ROUTES;
export type ParamOf<Name> = Name extends `${string}{${infer Param}}${infer Rest}` ? Param | ParamOf<Rest> : never;
export type InputOf<Name extends RouteName> = v.InferInput<NonNullable<(typeof ALL_ROUTES)[Name]['input']>>;
export type AnswerOf<Name extends RouteName> = (typeof ALL_ROUTES)[Name]['answer'];
export type Format = (typeof FORMATS)[number];

export interface Call<Name extends RouteName> extends Requester {
  readonly params: Readonly<Record<ParamOf<Name>, string>>;
  readonly input: v.InferOutput<NonNullable<(typeof ALL_ROUTES)[Name]['input']>>;
}

export type Handlers<Names extends RouteName = keyof typeof ROUTES> = {
  readonly [Name in Names]: Handler<Call<Name>, AnswerOf<Name>>;
};
