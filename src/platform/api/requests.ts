/**
 * Requests to cache-admin as values, typed by its table of routes: a wrong path, field or use of the answer does not
 * compile. Each client sends them in its own way, because cachectl retries and the console caches.
 */
import type { AnswerOf, DrillRecord, Format, InputOf, ParamOf, RouteName } from '../admin';
import type {
  ConfigListRow,
  DatabaseListRow,
  DualWriteReply,
  EventRow,
  FailoverListRow,
  ProxyListRow,
  StatusReply,
} from '../../nodes/config';
import type { Document } from '../../parts/documents';

export interface ApiRequest<Answer = unknown> {
  readonly method: string;
  /** The path below /api/v1, with its query. */
  readonly path: string;
  readonly body?: object | undefined;
  /** This field only carries the type. */
  readonly answer?: Answer;
}

/** The parameters of the path and the fields of the input. `format` changes the answer, so `inFormat` sets it. */
export type ArgumentsOf<Name extends RouteName> = Record<ParamOf<Name>, string> & Omit<InputOf<Name>, 'format'>;
type Rest<Args> = keyof Args extends never ? [] : object extends Args ? [args?: Args] : [args: Args];

/** Makes a request, such as `api('PATCH /hosts/{host}', { host, isCordoned: true })`. */
export function api<Name extends RouteName>(route: Name, ...rest: Rest<ArgumentsOf<Name>>): ApiRequest<AnswerOf<Name>> {
  const [args = {}] = rest as [Record<string, string>?];
  const [method, pattern] = route.split(' ');
  const path = pattern.replace(/\{(\w+)\}/g, (_, name: string) => encodeURIComponent(args[name]));
  const input = Object.entries(args).filter(([name, value]) => value !== undefined && !pattern.includes(`{${name}}`));
  if (input.length === 0) return { method, path };
  if (method === 'GET') return { method, path: `${path}?${new URLSearchParams(input).toString()}` };
  return { method, path, body: Object.fromEntries(input) };
}

export type AdminClient = ReturnType<typeof clientOf>;

/** Returns a function that makes a request as `api` does, and sends it. */
export function clientOf(send: <Answer>(request: ApiRequest<Answer>) => Promise<Answer>) {
  return <Name extends RouteName>(route: Name, ...rest: Rest<ArgumentsOf<Name>>) => send(api(route, ...rest));
}

/** Asks for a drill, an analysis, a report or a comparison in one of its formats. */
export function inFormat<Answer, Chosen extends Format>(
  { method, path }: ApiRequest<Answer>,
  format: Chosen,
): ApiRequest<{ json: Answer; document: Document; html: string; csv: string }[Chosen]> {
  return { method, path: `${path}?format=${format}` };
}

export type DrillKind = InputOf<'POST /clusters/{cluster}/drills'>['kind'];

/** Starts the drill that a dry run has shown. The admin refuses it if it would hit other nodes than these. */
export function drillStart({ body, method, path }: ApiRequest, nodes: readonly string[]): ApiRequest<DrillRecord> {
  return { method, path, body: { ...body, dryRun: false, nodes } };
}

export interface ControlReplies {
  STATUS: StatusReply;
  SETTINGS: Record<string, number>;
  'CONFIG LIST': ConfigListRow[];
  'DATABASES LIST': DatabaseListRow[];
  'PROXY LIST': ProxyListRow[];
  'FAILOVER LIST': FailoverListRow[];
  'DUALWRITE SHOW': DualWriteReply;
  [events: `EVENTS ${number}`]: EventRow[];
}

/** Reads from the config servers of a cluster. */
export function controlRead<Command extends keyof ControlReplies>(cluster: string, command: Command) {
  const words = JSON.stringify(command.split(' '));
  return api('GET /clusters/{cluster}/control', { cluster, words }) as ApiRequest<{ reply: ControlReplies[Command] }>;
}
