/**
 * Starts a relay in a thread of its own (programs/daemon/relay-thread.ts), and waits for its port.
 */
import { Worker } from 'node:worker_threads';
import { CacheError } from '../../base';
import { loaderOptions, programPath } from '../local-server';
import type { DestinationOptions } from './destination';

export interface RelayOrder {
  readonly options: DestinationOptions;
  readonly password: string;
  /** The thread stores its port here, or -1. */
  readonly port: Int32Array;
}

const PROGRAM = 'dist/bin/cache/relay.js';
const START_MS_MAX = 30_000;

/** It holds this thread for some tens of milliseconds. The relay does not keep the process alive. @throws CacheError FILE_FAILED, LISTEN_FAILED */
export function startRelayThread(options: DestinationOptions, password: string, report: (error: Error) => void) {
  const port = new Int32Array(new SharedArrayBuffer(4));
  // Only this thread knows the time that it has faked.
  const test = options.private ? { id: '', pid: process.pid, spared: '', ...options.test, isOwn: false } : null;
  const workerData: RelayOrder = { options: { ...options, test }, password, port };
  // The application's options for Node may load its whole code, or fit only its main program.
  const env = { ...process.env, NODE_OPTIONS: loaderOptions() };
  const thread = new Worker(programPath(PROGRAM, 'redis.url'), { workerData, env, execArgv: [] }).on('error', report);
  thread.unref();
  Atomics.wait(port, 0, 0, START_MS_MAX);
  if (port[0] <= 0) throw new CacheError('LISTEN_FAILED', 'the relay for redis.url cannot open a port of 127.0.0.1');
  return { port: port[0], close: () => thread.terminate() };
}
