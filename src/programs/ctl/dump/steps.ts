/**
 * `cachectl dump` and `cachectl restore`: their files and logins. A restore checks all its input before it sends a key.
 */
import { createReadStream } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  CacheError,
  readSecretFile,
  replaceFileLater,
  shownWord,
  systemReason,
  type Pieces,
  type World,
} from '../../../base';
import { addressOf } from '../../../net';
import {
  backUp,
  badInput,
  checkRdb,
  findSurvivors,
  hasKeys,
  layoutOf,
  loadRdb,
  logIn,
  pack,
  Problem,
  readManifest,
  requirePlainRoom,
  restore,
  snapshotOf,
  STANDALONE_LAYOUT,
  unpack,
  type FileSize,
  type Layout,
  type NodeLogin,
  type RestoreContext,
} from '../../../operations';
import { isAddress } from '../../../parts/views';
import { EXIT, Failure } from '../failure';
import { tlsOf, type ConfigLogin, type TcpAddress } from '../login';
import { countText } from '../move-texts';
import { operationOf, valuesOf, type VerbContext, type VerbOptions } from '../verb';

interface Input {
  readonly name: string;
  readonly read: () => AsyncIterable<Uint8Array>;
}

interface Unpacked {
  layout: Layout;
  readonly files: (FileSize & { path: string; sha256: string; skipsUnknownKeys: boolean })[];
}

const RDB_MAGIC = /^(REDIS|VALKEY)/;
const MAGIC_BYTES = 6;

export async function dump(context: VerbContext, path: string | undefined, options: VerbOptions): Promise<void> {
  const operation = operationOf(context);
  const { signal, world } = operation;
  const save = path === undefined ? context.pipes?.write : (all: Pieces) => replaceFileLater(world.files, path, all);
  if (save === undefined)
    throw new Failure(EXIT.usage, 'name a file, or redirect the output (kubectl exec: without -t)');
  const { standalone, survivor } = valuesOf(options);
  const login = await serverLogin(context, options);
  const loginAt = (member: string): NodeLogin => ({ ...checkedAddress(member), ...login });
  const withoutConfigs = async () => {
    const { members, view } =
      survivor === undefined
        ? { members: [standalone!], view: null }
        : await findSurvivors({ ...operation, loginAt }, survivor);
    const snapshots = members.map((member) => ({
      member,
      pieces: snapshotOf(world, loginAt(member), signal, view !== null),
    }));
    return { snapshots, view };
  };
  const { snapshots, view } =
    (standalone ?? survivor) === undefined
      ? await backUp({ ...operation, loginAt, prefersReplicas: false })
      : await withoutConfigs();
  async function* files(): AsyncIterable<Pieces> {
    yield [Buffer.from(JSON.stringify(view === null ? STANDALONE_LAYOUT : layoutOf(view)))];
    for await (const { member, pieces } of snapshots) {
      context.say(`reading ${member}`);
      yield pieces;
    }
  }
  await save(pack(files())).catch(askForPassword('the data nodes', '--server-password-file'));
  context.say('the dump is complete');
}

async function serverLogin(context: VerbContext, options: VerbOptions): Promise<Omit<NodeLogin, 'host' | 'port'>> {
  const login = loginOf(context);
  const password = passwordOf(login, valuesOf(options).serverPasswordFile, 'CACHECTL_SERVER_PASSWORD_FILE');
  if ((options.standalone ?? options.survivor) !== undefined) return { password, tls: tlsOf(login) };
  const facts = await context.control.read('DUALWRITE FACTS');
  return {
    username: facts['server-username'],
    password: facts['server-password'] === 'none' ? '' : password,
    tls: tlsOf({ ...login, tls: facts['tls-servers'] === 'yes' }),
  };
}

export async function restoreFiles(
  context: VerbContext,
  paths: readonly string[],
  options: VerbOptions,
): Promise<void> {
  const inputs: Input[] = paths.map((name) => ({ name, read: () => createReadStream(name) }));
  if (inputs.length === 0 && context.pipes?.read) inputs.push({ name: 'standard input', read: context.pipes.read });
  if (inputs.length === 0)
    throw new Failure(EXIT.usage, 'name a file, or redirect the input (kubectl exec: -i without -t)');
  const target = await targetOf(context, options);
  const { connect, report, signal, world } = target;
  const flushes = options.flush === true;
  const isFilled = await hasKeys(target).catch(askForPassword('the proxy', '--proxy-password-file'));
  if (isFilled && options.replace !== true && !flushes)
    throw new Failure(
      EXIT.refused,
      'there are keys already; --replace replaces those that the backup has too, and --flush deletes all',
    );
  const directory = await mkdtemp(join(tmpdir(), 'slotcache-restore-')).catch((error) => {
    throw new Failure(EXIT.refused, `a restore needs a folder in ${tmpdir()}: ${systemReason(error)}; set TMPDIR`);
  });
  try {
    const { files, layout } = await unpackInto(world, directory, inputs, options.skipUnknownKeys === true);
    const set = target.control === null ? 'CONFIG SET' : 'cachectl settings set';
    if (options.force !== true)
      await requirePlainRoom(target, files, () => `run '${set} value-compression yes' first, or give --force`);
    const load = async (): Promise<number> => {
      let keys = 0;
      for (const [i, file] of files.entries()) {
        const progress = (share: number): void => report(`${Math.floor((100 * (i + share)) / files.length)} %`);
        keys += (await loadRdb(world, file, connect, signal, progress)).keys;
      }
      return keys;
    };
    const restored = await restore(target, { layout, load, flushes, isForced: options.force === true });
    const evictions = restored.evicted > 0 ? `; ${countText(restored.evicted)} keys were evicted` : '';
    context.show(restored, `restored ${countText(restored.keys)} keys${evictions}`);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/** Stays with a proxy until it refuses a connection. */
async function targetOf(context: VerbContext, options: VerbOptions): Promise<RestoreContext> {
  const { proxy, proxyPasswordFile, standalone } = valuesOf(options);
  const login = loginOf(context);
  const password = passwordOf(login.proxy ?? login, proxyPasswordFile, 'CACHECTL_PROXY_PASSWORD_FILE');
  const access = { password, tls: login.proxy === undefined ? tlsOf(login) : null };
  const named = standalone ?? proxy;
  const own = named === undefined ? login.proxy : checkedAddress(named);
  const addresses = own === undefined ? (await registeredProxies(context)).map(checkedAddress) : [own];
  const operation = operationOf(context);
  const connect = () =>
    logIn(operation.world.timers, { ...addresses[0], ...access }, { protocol: 2, limitMs: context.timeoutMs }).catch(
      (error: unknown) => {
        addresses.push(addresses.shift()!);
        throw error;
      },
    );
  return { ...operation, connect, ...(standalone !== undefined && { control: null }) };
}

/** An RDB file is copied too, because its server may replace it while a restore starts over. */
async function unpackInto(
  world: World,
  directory: string,
  inputs: readonly Input[],
  skipsUnknownKeys: boolean,
): Promise<Unpacked> {
  const unpacked: Unpacked = { layout: STANDALONE_LAYOUT, files: [] };
  const keep = async (pieces: Pieces): Promise<void> => {
    const path = join(directory, String(unpacked.files.length));
    const { sha256 } = await replaceFileLater(world.files, path, pieces);
    unpacked.files.push({ path, sha256, skipsUnknownKeys, ...checkRdb(world, path, skipsUnknownKeys) });
  };
  for (const { name, read } of inputs) {
    try {
      const { all, magic } = await peek(read());
      if (RDB_MAGIC.test(magic)) {
        await keep(all);
        continue;
      }
      if (magic.startsWith('\x1f\x8b')) throw badInput('is compressed; unpack it with gunzip');
      if (inputs.length > 1) throw badInput('is not an RDB file, and a dump must be restored alone');
      for await (const pieces of unpack(all)) {
        if (unpacked.layout === STANDALONE_LAYOUT) unpacked.layout = (await readManifest(pieces)).layout;
        else await keep(pieces);
      }
      if (unpacked.files.length === 0) throw badInput('has no data');
    } catch (error) {
      if (!(error instanceof Problem || (error instanceof CacheError && error.code === 'BAD_RDB'))) throw error;
      throw new Failure(EXIT.usage, `${name}: ${error.message}; nothing was restored`);
    }
  }
  return unpacked;
}

/** Reads the first bytes of a stream. `all` still has them. */
async function peek(stream: AsyncIterable<Uint8Array>): Promise<{ magic: string; all: AsyncIterable<Uint8Array> }> {
  const rest = stream[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < MAGIC_BYTES) {
    const next = await rest.next();
    if (next.done === true) break;
    head = Buffer.concat([head, next.value]);
  }
  async function* all(): AsyncIterable<Uint8Array> {
    yield head;
    yield* { [Symbol.asyncIterator]: () => rest };
  }
  return { magic: head.toString('latin1', 0, MAGIC_BYTES), all: all() };
}

async function registeredProxies({ control }: VerbContext): Promise<string[]> {
  const proxies = (await control.read('PROXY LIST')).filter((each) => each['lease-left-ms'] > 0);
  if (proxies.length === 0) throw new Failure(EXIT.refused, 'no proxy is running');
  return proxies.map(({ id }) => id.split('/')[0]);
}

function checkedAddress(text: string): TcpAddress {
  if (!isAddress(text)) throw new Failure(EXIT.usage, `${shownWord(text)} is not host:port`);
  return addressOf(text);
}

function askForPassword(node: string, option: string): (error: Error) => never {
  return (error) => {
    const code = /\b(NOAUTH|WRONGPASS)\b/.exec(error.message)?.[1];
    throw code === undefined
      ? error
      : new Failure(EXIT.refused, `${code}: give the password of ${node} with ${option}`);
  };
}

function loginOf({ login }: VerbContext): ConfigLogin {
  if (login === null) throw new Failure(EXIT.usage, "for a cluster of cache-admin, use 'cachectl backups'");
  return login;
}

function passwordOf(login: Pick<ConfigLogin, 'password'>, file: string | undefined, variable: string): string {
  const path = file ?? process.env[variable];
  return path ? readSecretFile(path) : login.password;
}
