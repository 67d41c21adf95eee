/**
 * Watchdog: tells the config servers that a managed node is busy, and not dead, while one command keeps it from answering.
 *
 * A timer of the main thread changes a number in shared memory, so commands cost nothing. A second thread (thread.ts)
 * sees when the number stands still. At most 300 ms after the last beat it connects to every config server, and sends
 * NODE BUSY ten times a second. A process that is frozen or cut off sends nothing, and is replaced as usual.
 *
 * The thread never keeps the process alive, and the node runs without it if it fails.
 */
import type { Worker } from 'node:worker_threads';
import { INT32_MAX } from '../../../base';
import { addressOf, latestClientTlsOptions, tlsSettings, type TlsSettings } from '../../../net';
import { encodeCommand } from '../../../resp';
import { GROUP_NONE } from '../../../slots';
import type { DataNode } from '../data-node';
import { startWorker } from '../start-worker';
import { watch, type Recipients, type WatchData } from './thread';

const TICK_MS = 100;
/** Certificates may be renewed in their files, without a change of any setting. */
const REREAD_MS = 60_000;

/** Gives a node that has not started yet a watchdog, if it is managed. The thread uses the real time and network. */
export function attachWatchdog(node: DataNode): void {
  const { controlPlane, settings } = node;
  if (controlPlane === null) return;
  const watchdog = new Watchdog(node);
  node.once('ready', () => {
    // The thread takes 7 MB, and nobody replaces a node that is in no group.
    const follow = (): void =>
      settings.values['report-busy'] && controlPlane.identity.group !== GROUP_NONE ? watchdog.start() : watchdog.stop();
    follow();
    settings.onChange('report-busy', follow);
    controlPlane.onDuty = follow;
  });
  node.once('stopped', () => watchdog.stop());
  // A master that saves before its end will not serve again, so its failover must not wait.
  node.gracefulShutdown.onFinishing = () => watchdog.muteUntilNextBeat();
}

class Watchdog {
  private readonly beat = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  private readonly cancel: (() => void)[] = [];
  private thread: Worker | null = null;

  constructor(private readonly node: Pick<DataNode, 'runId' | 'settings' | 'world'>) {}

  start(): void {
    if (this.thread !== null) return;
    const { beat } = this;
    const { runId, settings, world } = this.node;
    try {
      this.thread = startWorker(`(${watch.toString()})(require)`, {
        eval: true,
        workerData: { beat, tickMs: TICK_MS, runId } satisfies WatchData,
      });
    } catch (error) {
      return this.warn(error);
    }
    this.thread.on('error', (error) => {
      this.warn(error);
      this.stop();
    });
    const tick = (): void => void Atomics.store(beat, 0, (beat[0] % INT32_MAX) + 1);
    const send = (): void => this.sendRecipients();
    const tlsNames = Object.keys(tlsSettings()) as (keyof TlsSettings)[];
    for (const name of ['config-servers', 'config-password', 'tls-config', ...tlsNames] as const)
      this.cancel.push(settings.onChange(name, send));
    this.cancel.push(world.timers.every(TICK_MS, tick), world.timers.every(REREAD_MS, send));
    tick();
    send();
  }

  stop(): void {
    for (const cancel of this.cancel.splice(0)) cancel();
    void this.thread?.terminate();
    this.thread = null;
  }

  muteUntilNextBeat(): void {
    Atomics.store(this.beat, 0, 0);
  }

  private sendRecipients(): void {
    const { values } = this.node.settings;
    const password = values['config-password'];
    let recipients: Recipients | null = null;
    try {
      recipients = {
        servers: values['config-servers'].map(addressOf),
        login: new Uint8Array(password === '' ? [] : encodeCommand(['AUTH', 'default', password])),
        tls: values['tls-config'] ? latestClientTlsOptions(values) : null,
      };
    } catch (error) {
      this.warn(error);
    }
    this.thread?.postMessage(recipients);
  }

  private warn(error: unknown): void {
    const reason = (error as Error).message;
    this.node.world.log('warning', `The watchdog does not work, so a long command can cause a failover: ${reason}`);
  }
}
