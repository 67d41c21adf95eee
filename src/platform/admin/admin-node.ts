/**
 * AdminNode: cache-admin. It opens the state, connects the parts, and serves the API, the console and the agents on one port.
 *
 * No cluster depends on it: while it is down, nodes run, restart and fail over. It emits `failed` if its disk has failed,
 * and the process must then end.
 *
 * Each folder is one part. All parts get a Platform, keep what must last in tables of the Store, and return the
 * handlers of their routes (api/). A change goes from plans/ through tasks/ to the agents (hosts/). Measurements come
 * back in the rounds of alerts/, and feed health/, history/ and reports/.
 */
import { setMaxListeners } from 'node:events';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import EventEmitter from 'eventemitter3';
import { MIB, type World } from '../../base';
import type { Address } from '../../net';
import { notFound } from '../../operations';
import { accountHandlers, loginHandlers, tokenHandlers } from './access/account-handlers';
import { Accounts } from './access/accounts';
import { Audit } from './access/audit';
import { auditHandlers } from './access/audit-handlers';
import { Monitor, type RoundListener } from './alerts/monitor';
import { Analyses } from './analyses/analyses';
import { analysisHandlers } from './analyses/handlers';
import { API_PATH, certificateSamplesOf, serveHttp } from './api/http-server';
import { Router } from './api/router';
import { backupHandlers } from './backups/handlers';
import { BackupKeeper } from './backups/keeper';
import type { Transfers } from './backups/transfers';
import { certificateHandlers } from './certificates/handlers';
import { Renewal } from './certificates/renewal';
import { clusterHandlers } from './clusters/handlers';
import { Events } from './console/events';
import { ConsoleFiles } from './console/files';
import { credentialHandlers } from './credentials/handlers';
import { startConversions } from './credentials/rotation';
import { startPasswordExpiry } from './credentials/users';
import { Drills } from './drills/drills';
import { Health } from './health/health';
import { History } from './history/history';
import { historyHandlers } from './history/handlers';
import { AgentService } from './hosts/agent-service';
import { Agents } from './hosts/agents';
import { Deployer } from './hosts/deployer';
import { startPurging } from './hosts/purging';
import { upkeepOf } from './hosts/upkeep';
import { importHandlers } from './imports/handlers';
import { adminSamples } from './metrics';
import { planHandlers } from './plans/handlers';
import { Planner } from './plans/planner';
import type { Platform } from './platform';
import { Adoption } from './recovery/adoption';
import { Copies } from './recovery/copies';
import { beginEpoch } from './recovery/records';
import { StateBackups } from './recovery/state-backups';
import { Reports } from './reports/reports';
import type { AdminSettings } from './settings';
import { Store } from './store';
import { TaskEngine } from './tasks/engine';
import { taskHandlers } from './tasks/handlers';
import { managedTrafficHandlers } from './traffic/handlers';

/** An agent sends the metrics of all its nodes at once. */
const AGENT_BODY_BYTES_MAX = 32 * MIB;

export class AdminNode extends EventEmitter<{ failed: [error: Error] }> {
  private readonly stopping = new AbortController();
  /** What `stop` must close, in the order of opening. */
  private readonly opened: (() => Promise<void> | void)[] = [];
  private server: Server | null = null;

  constructor(
    private readonly world: World,
    private readonly settings: AdminSettings,
  ) {
    super();
    setMaxListeners(0, this.stopping.signal);
  }

  get addresses(): Address[] {
    const address = this.server?.address() as AddressInfo | null | undefined;
    return address == null ? [] : [{ host: address.address, port: address.port }];
  }

  /** @throws CacheError BAD_LOG, BAD_SETTING, FILE_FAILED, LISTEN_FAILED (rejects) */
  async start(): Promise<void> {
    try {
      await this.open();
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  /** Tasks are left where they are, and continue at the next start. */
  async stop(): Promise<void> {
    this.stopping.abort();
    const { server } = this;
    this.server = null;
    const closed = server && new Promise((resolve) => server.close(resolve));
    server?.closeAllConnections();
    await closed;
    for (const close of this.opened.splice(0).reverse()) await close();
  }

  private openState(): { platform: Platform; audit: Audit; copies: Copies } {
    const { world } = this;
    const settings = this.settings.values;
    const fail = (error: Error): void => {
      world.log('warning', `The state cannot be saved: ${error.message}`);
      this.emit('failed', error);
    };
    this.opened.push(world.files.lock(settings.dir));
    const store = new Store(world.files, settings.dir, fail);
    this.opened.push(() => store.close());
    const audit = new Audit(world, settings.dir, fail);
    this.opened.push(() => audit.close());
    const platform: Platform = { world, settings, store, agents: new Agents(world), stopping: this.stopping.signal };
    beginEpoch(platform);
    return { platform, audit, copies: new Copies(platform) };
  }

  private async open(): Promise<void> {
    const { audit, copies, platform } = this.openState();
    const accounts = new Accounts(platform);
    const deployer = new Deployer(platform, copies);
    const planner = new Planner(platform);
    const engine = new TaskEngine(platform, deployer);
    copies.on('abandoned', (task) => engine.wake(task));
    const adoption = new Adoption(platform, engine, audit);
    const stateBackups = new StateBackups(platform, audit);
    const taskOf = (cluster: string): string | null => engine.taskOf(cluster);
    const isBusy = (cluster: string): boolean => taskOf(cluster) !== null;
    const drills = new Drills(platform, { taskOf });
    const drillOf = (cluster: string): string | null => drills.runningOn(cluster);
    const upkeep = upkeepOf(platform, copies, { audit, planner, engine, drillOf });
    const backups = new BackupKeeper(platform, { planner, engine, drillOf });
    const history = new History(platform);
    const health = new Health(platform, history);
    const renewal = new Renewal(platform, deployer.copies);
    const samples = () => [
      ...adminSamples(platform),
      ...[drills, backups, upkeep, adoption, stateBackups, health, renewal].flatMap((part) => [...part.samples()]),
      ...certificateSamplesOf(this.server),
    ];
    const monitor = new Monitor(platform, { samples });
    const reports = new Reports(platform, { history, health });
    const events = new Events(this.world.timers);
    platform.store.onCommit((changes) => changes.forEach(([table]) => events.announce(table)));
    monitor.listen(listenerOf(health, events));
    const analyses = new Analyses(platform);
    analyses.start();
    const router = new Router(platform, accounts, audit, {
      ...loginHandlers(platform, accounts),
      ...accountHandlers(platform),
      ...tokenHandlers(platform, accounts),
      ...auditHandlers(platform, audit),
      ...upkeep.handlers(),
      ...clusterHandlers(platform, taskOf, drillOf),
      ...certificateHandlers(platform, renewal),
      ...managedTrafficHandlers(platform, taskOf),
      ...importHandlers(platform, planner, taskOf),
      ...planHandlers(platform, planner),
      ...credentialHandlers(platform, planner),
      ...taskHandlers(platform, planner, engine, drillOf),
      ...backupHandlers(platform, backups),
      ...analysisHandlers(platform, analyses),
      ...drills.handlers(),
      ...adoption.handlers(),
      ...stateBackups.handlers(),
      ...monitor.handlers(),
      ...historyHandlers(platform, history),
      ...health.handlers(),
      ...reports.handlers(),
      ...events.handlers(),
    });
    this.server = await serve(platform, router, backups.transfers, new AgentService(platform, audit, copies));
    deployer.start(isBusy);
    startPurging(platform);
    renewal.start();
    engine.start();
    startPasswordExpiry(platform, deployer.copies);
    startConversions(platform, planner, engine, (cluster) => isBusy(cluster) || drillOf(cluster) !== null);
    for (const part of [adoption, stateBackups, drills, backups, upkeep]) part.start();
    this.opened.push(history.start());
    monitor.start();
    reports.start();
  }
}

function listenerOf(health: Health, events: Events): RoundListener {
  return {
    wants: (name) => health.wants(name),
    async onRound(round) {
      await health.onRound(round);
      events.announce('metrics');
      await health.probe();
    },
  };
}

function serve(platform: Platform, router: Router, transfers: Transfers, agentService: AgentService): Promise<Server> {
  const files = new ConsoleFiles();
  return serveHttp(platform, {
    transfer: (message) => transfers.answer(message.url!.slice(API_PATH.length), message),
    async answer(request) {
      const { path } = request;
      if (path.startsWith(`${API_PATH}/`)) return router.answer({ ...request, path: path.slice(API_PATH.length) });
      if (path.startsWith('/agent/')) return agentService.answer(request);
      if (files.has(path) && ['GET', 'HEAD'].includes(request.method)) return files.answer(path);
      return path === '/live' ? 'live\n' : notFound('path', path.slice(0, 300));
    },
    bodyBytesMaxOf: (token) => (agentService.hostOf(token) === undefined ? null : AGENT_BODY_BYTES_MAX),
  });
}
