/**
 * Opens a data directory with a server, and returns the signature of the loaded data, or that the server
 * refused the directory and why. Our server can run in this process, which takes milliseconds; a separate
 * process takes half a second.
 */
import { realWorld } from '../../src/base';
import { DataNode, serverSettings } from '../../src/nodes/server';
import { memoryClient } from '../harness/memory-client';
import { PATIENCE_MS } from '../harness/until';
import { signatureOf } from './dataset';
import { ServerProcess, type Settings, type Target } from './server-process';

export interface Opened {
  /** The signature of the data, or null if the directory was refused. */
  readonly signature: string | null;
  /** The server's log, including the reason of a refusal. */
  readonly log: string;
}

export type Opener = (settings: Settings) => Promise<Opened>;

/** A stock server is only measured, so a slow start that counts as a refusal fails nothing. */
const STOCK_READY_MS_MAX = 5000;

export function openerInProcess(): Opener {
  return async (settings) => {
    const table = serverSettings();
    table.assign({ ...settings, port: 0 });
    const lines: string[] = [];
    const node = new DataNode(realWorld({ log: (_level, line) => void lines.push(line) }), table);
    try {
      await node.start();
    } catch (error) {
      return { signature: null, log: [...lines, (error as Error).message].join('\n') };
    }
    const client = memoryClient(node);
    const signature = await signatureOf(client);
    await client.close();
    await node.stop();
    return { signature, log: lines.join('\n') };
  };
}

/** A server that is neither ready nor ended in time counts as having refused. */
export function openerOf(target: Target): Opener {
  return async (settings) => {
    const server = new ServerProcess(target, settings);
    if (!(await server.isReadyWithin(target.isOurs ? PATIENCE_MS : STOCK_READY_MS_MAX))) {
      await server.kill();
      return { signature: null, log: server.log };
    }
    const client = await server.connect();
    const signature = await signatureOf(client);
    await client.close();
    await server.kill();
    return { signature, log: server.log };
  };
}
