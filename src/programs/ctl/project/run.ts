/**
 * `slotcache run`: runs a program in any language with a plain URL in REDIS_URL, and relays its connections (cache/redis/relay.ts).
 *
 * It has a parser of its own, because the words of the program must stay as they are.
 */
import { spawn } from 'node:child_process';
import { constants } from 'node:os';
import { parseArgs } from 'node:util';
import { checkedPlaceOf } from '../../../cache/options';
import { destinationOf } from '../../../cache/redis/destination';
import { newPassword, startRelay, urlOfRelay } from '../../../cache/redis/relay';
import { keepingAlive } from '../../../cache/remote';
import { useTransport, type TcpAddress } from '../../../net';
import { printableLines } from '../../../parts/documents';
import { tlsOptionsOf } from './options';

const USAGE = `Usage: slotcache run --project NAME [options] -- COMMAND [ARGUMENT...]

Runs the command with REDIS_URL set to a plain URL of 127.0.0.1, and ends with its exit code.
The URL leads to the server in SLOTCACHE_URL, in the variables of 'slotcache url --sentinel' or in REDIS_URL.
Without these, it leads to the local server of the project.

  --project <name>     the name of your application
  --cacert <file>      certificate authorities for the TLS of the server, PEM
  --cert <file>        client certificate, PEM
  --key <file>         its private key, PEM
  --servername <name>  the name that the server's certificate must have, in place of its host`;

const TEXT = { type: 'string' } as const;
const OPTIONS = {
  project: TEXT,
  cacert: TEXT,
  cert: TEXT,
  key: TEXT,
  servername: TEXT,
  help: { type: 'boolean', short: 'h' },
} as const;
const SIGNALS = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGUSR1', 'SIGUSR2', 'SIGWINCH'] as const;
/** A signal for all processes has reached the witness after this time. */
const WITNESS_MS = 50;
/** These are the codes of a shell, and of `env`. */
const EXIT = { usage: 2, failed: 125, notRunnable: 126, notFound: 127, bySignal: 128 };
const REPORT_EVERY_MS = 10_000;

export async function runWithUrl(args: readonly string[]): Promise<void> {
  const { command, values } = parse(args);
  // The first process of a container ignores the signals for which it has no handler.
  let onSignal = (signal: NodeJS.Signals): unknown => signal !== 'SIGWINCH' && endBy(signal);
  for (const signal of SIGNALS) process.on(signal, () => onSignal(signal));
  const variables = await serve(values).catch((error: Error) => fail(EXIT.failed, error.message));
  const child = spawn(command[0], command.slice(1), { stdio: 'inherit', env: { ...process.env, ...variables } });
  onSignal = unlessForAll((signal) => child.kill(signal));
  child.on('error', ({ code, message }: NodeJS.ErrnoException) =>
    code === 'ENOENT' ? fail(EXIT.notFound, `${command[0]}: no such program`) : fail(EXIT.notRunnable, message),
  );
  child.on('exit', (code, signal) => (signal === null ? process.exit(code) : endBy(signal)));
}

function parse(args: readonly string[]) {
  const end = args.includes('--') ? args.indexOf('--') : args.length;
  try {
    const { values, positionals } = parseArgs({ args: args.slice(0, end), options: OPTIONS, allowPositionals: true });
    if (values.help === true) {
      console.log(USAGE);
      process.exit(0);
    }
    if (positionals.length > 0 || end >= args.length - 1) throw new Error('the command must follow --');
    if (values.project === undefined) throw new Error('--project is missing');
    return { values, command: args.slice(end + 1) };
  } catch (error) {
    return fail(EXIT.usage, `${(error as Error).message}\n\n${USAGE}`);
  }
}

/** Resolves with the variables for the program. */
async function serve({ project, ...flags }: ReturnType<typeof parse>['values']) {
  const tls = tlsOptionsOf(flags);
  const place = await keepingAlive(checkedPlaceOf({ project }, ''));
  useTransport('auto');
  const destination = destinationOf({ ...place, tls });
  await keepingAlive(destination.open());
  const password = newPassword();
  let reportedMs = -Infinity;
  const report = ({ message }: Error): void => {
    if (performance.now() - reportedMs < REPORT_EVERY_MS) return;
    reportedMs = performance.now();
    say(`a client is not connected: ${message}`);
  };
  const { address } = await startRelay(destination, { address: { host: '127.0.0.1', port: 0 }, password, report });
  const url = urlOfRelay((address as TcpAddress).port, password, destination.database);
  // With this, openRedis and openCache in the program find the server itself, and do not take the relay for one.
  const own = place.url === undefined ? 'local' : place.variable === 'REDIS_URL' ? place.url : undefined;
  return { REDIS_URL: url, ...(own !== undefined && { SLOTCACHE_URL: own }) };
}

/**
 * A terminal and systemd send a signal to all processes, and many programs take a second one for an order to stop at once. Node
 * does not tell who has sent a signal. So an idle process is the witness: if the signal has ended it, the program has got it too.
 */
function unlessForAll(pass: (signal: NodeJS.Signals) => void): (signal: NodeJS.Signals) => void {
  const start = () => spawn('cat', { stdio: ['pipe', 'ignore', 'ignore'] }).on('error', () => undefined);
  let witness = start();
  return (signal) => {
    const asked = witness;
    setTimeout(() => {
      if (asked.signalCode !== signal) pass(signal);
      if (witness.signalCode !== null) witness = start();
    }, WITNESS_MS);
  };
}

/** systemd counts an end by SIGTERM as clean, but not the exit code that stands for it. */
function endBy(signal: NodeJS.Signals): void {
  if (['SIGHUP', 'SIGINT', 'SIGKILL', 'SIGTERM'].includes(signal))
    process.removeAllListeners(signal).kill(process.pid, signal);
  process.exit(EXIT.bySignal + constants.signals[signal]);
}

function say(text: string): void {
  console.error(`slotcache: ${printableLines(text)}`);
}

function fail(code: number, text: string): never {
  say(text);
  return process.exit(code);
}
