/**
 * The console for one cluster, without store, accounts or agents. It has the admin's page, port and handlers.
 *
 * One random token opens it. The page sends that in a header, so no other site can act in the user's name. Nothing is asked of
 * the cluster for a request without it.
 */
import type { AddressInfo } from 'node:net';
import type { World } from '../../../base';
import { CLUSTER_SETTINGS, treatmentOf, type DualWriteFactsReply } from '../../../nodes/config';
import { notFound, Problem, type ConfigClient, type Dumps } from '../../../operations';
import { hashOf, newSecret } from '../access/secrets';
import { API_PATH, listenHttp } from '../api/http-server';
import { checked } from '../api/inputs';
import type { Handler } from '../api/route';
import { findRoute } from '../api/router';
import { ALL_ROUTES, type AnswerOf, type Call, type Handlers, type RouteName } from '../api/routes';
import { requirePublicRead } from '../clusters/handlers';
import { Events } from '../console/events';
import { ConsoleFiles } from '../console/files';
import { seriesReader, subjectsOf } from '../history/handlers';
import { keyHandlers } from '../keys/handlers';
import { trafficHandlers } from '../traffic/handlers';
import { backupLister } from './backup-list';
import { Observer, type SingleReach } from './observer';

export type WantedChange = Call<'POST /changes'>['input'];
export type RunningChange = AnswerOf<'GET /changes'>[number];

export interface SingleOptions {
  readonly bind: string;
  readonly port: number;
  readonly isReadOnly: boolean;
  /** The console of a local server shows only its keys. */
  readonly isLocal?: boolean;
  /** The facts tell how the data nodes are logged in to. They are null until a config server has answered. */
  readonly reachOf: (facts: DualWriteFactsReply | null) => SingleReach;
  readonly control: ConfigClient;
  /** The verbs of cachectl that have several steps. */
  readonly changes: { readonly last: RunningChange[]; make(wanted: WantedChange): Promise<string[]> };
  readonly settings: () => Promise<AnswerOf<'GET /settings'>>;
  /** Resolves with null if there is no destination for scheduled backups. */
  readonly dumps: () => Promise<Dumps | null>;
}

/** Serves until the process ends. @throws CacheError LISTEN_FAILED (rejects) */
export async function serveSingle(world: World, options: SingleOptions): Promise<{ port: number; token: string }> {
  const token = newSecret();
  const files = new ConsoleFiles(options.isLocal === true ? 'local' : 'single');
  const events = new Events(world.timers);
  const observer = new Observer(world, options.reachOf, (topic) => events.announce(topic));
  const handlers = { ...handlersOf(world, observer, options), ...events.handlers() };
  const server = await listenHttp(world, options, {
    async answer({ input, method, path, token: given }) {
      if (files.has(path) && ['GET', 'HEAD'].includes(method)) return files.answer(path);
      if (!path.startsWith(`${API_PATH}/`)) notFound('path', path.slice(0, 300));
      if (hashOf(given) !== hashOf(token))
        throw new Problem('unauthenticated', 'open the link that slotcache console has printed');
      const [route, params] = findRoute(handlers, method, path.slice(API_PATH.length));
      const { input: schema, role } = ALL_ROUTES[route];
      if (options.isReadOnly && method !== 'GET' && role !== 'read-keys')
        throw new Problem('forbidden', 'this console is read-only');
      const call = { params, input: schema && checked<unknown>(schema, input) };
      await observer.look();
      const handler = handlers[route] as unknown as Handler<typeof call, unknown>;
      return ('run' in handler ? handler.run : handler)(call);
    },
  });
  return { port: (server.address() as AddressInfo).port, token };
}

function handlersOf(
  world: World,
  observer: Observer,
  { changes, control, dumps, isReadOnly, settings }: SingleOptions,
) {
  const role = isReadOnly ? 'viewer' : 'operator';
  const keys = isReadOnly ? 'read' : 'write';
  const nodesFor = () => observer.nodes;
  const readSeries = seriesReader(world, observer.history);
  const listBackups = backupLister(world, dumps);
  return {
    ...trafficHandlers(world, nodesFor, () => null),
    ...keyHandlers(world, nodesFor),
    'GET /me': () => ({ name: 'slotcache', role, roles: ['viewer', role], keys, businesses: [], hasPassword: false }),
    'GET /cluster-settings': () => CLUSTER_SETTINGS,
    'GET /clusters/{cluster}': () => observer.description,
    'GET /clusters/{cluster}/health': () => observer.health,
    'GET /clusters/{cluster}/series': ({ input }) => readSeries(subjectsOf(observer.nodes.cluster, input.by), input),
    async 'GET /clusters/{cluster}/control'({ input: { words } }) {
      requirePublicRead(words);
      return { reply: await observer.nodes.send(words, 'always') };
    },
    'POST /clusters/{cluster}/control': async ({ input: { words } }) => ({
      reply: await control.send(words, treatmentOf(words).isRead ? 'always' : 'with-id'),
    }),
    'GET /settings': settings,
    'GET /scheduled-backups': () => listBackups(observer.clusterId),
    'GET /changes': () => changes.last,
    'POST /changes': ({ input }) => changes.make(input),
  } satisfies Partial<Handlers<RouteName>>;
}
