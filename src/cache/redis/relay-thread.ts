/**
 * Starts a relay in a thread of its own (programs/daemon/relay-thread.ts), and waits for its port.
 */
import { resolve } from 'node:path';
import { Worker } from 'node:worker_threads';
import { CacheError } from '../../base';
import { loaderOptions, programPath } from '../local-server';
import type { DestinationOptions } from './destination';

export interface RelayOrder {
  readonly options: DestinationOptions;
  readonly password: string;
  /** The thread stores its port here, or -1. */
  readonly port: Int32Array;
  /** After a message, the thread stores 1 here when it has passed on what its clients had sent. */
  readonly passed: Int32Array;
}

const PROGRAM = 'dist/bin/cache/relay.js';
const START_MS_MAX = 30_000;
const LAST_MS_MAX = 1000;

/** Must be called at the open, so that the thread finds the same server even if the variables or the working directory change. */
export function environmentOfRelay(): NodeJS.ProcessEnv {
  const folder = process.env['SLOTCACHE_DIR'];
  // The application's options for Node may load its whole code, or fit only its main program.
  return { ...process.env, SLOTCACHE_DIR: folder && resolve(folder), NODE_OPTIONS: loaderOptions() };
}

/** It holds this thread for some tens of milliseconds. The relay does not keep the process alive. @throws CacheError FILE_FAILED, LISTEN_FAILED */
export function startRelayThread(
  options: DestinationOptions,
  variables: NodeJS.ProcessEnv,
  password: string,
  report: (error: Error) => void,
) {
  const [port, passed] = [0, 1].map(() => new Int32Array(new SharedArrayBuffer(4)));
  // Only this thread knows the time that it has faked.
  const test = options.private ? { id: '', pid: process.pid, spared: '', ...options.test, isOwn: false } : null;
  const tls =
    options.tls && Object.fromEntries(Object.entries(options.tls).filter(([, value]) => typeof value !== 'function'));
  const workerData: RelayOrder = { options: { ...options, test, tls }, password, port, passed };
  const env = Object.fromEntries(Object.entries(variables).filter(([, value]) => value !== undefined));
  const thread = new Worker(programPath(PROGRAM, 'redis.url'), { workerData, env, execArgv: [] }).on('error', report);
  thread.unref();
  Atomics.wait(port, 0, 0, START_MS_MAX);
  if (port[0] <= 0) throw new CacheError('LISTEN_FAILED', 'the relay for redis.url cannot open a port of 127.0.0.1');
  // A program may end right after a command, without waiting for its reply.
  const passLast = (): void => {
    thread.postMessage(null);
    Atomics.wait(passed, 0, 0, LAST_MS_MAX);
  };
  process.prependOnceListener('exit', passLast);
  const close = (): Promise<unknown> => {
    if (process.listeners('exit').includes(passLast)) passLast();
    process.off('exit', passLast);
    return thread.terminate();
  };
  return { port: port[0], close };
}
