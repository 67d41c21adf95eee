/**
 * `cachectl dump` and `cachectl restore`. A dump is an archive of a manifest in JSON and an RDB file from each master.
 *
 * The files are of different moments, so a dump fails if slots move or a master changes meanwhile. A restore checks the
 * whole archive before it sends a key. It sends them through a proxy, so the cluster may have other groups.
 */
import { createReadStream } from 'node:fs';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { loadRdb, pack, requireRestorable, snapshotOf, unpack, useCommandsOf } from '../../../platform/admin';
import {
  readSecretFile,
  realWorld,
  replaceFileLater,
  shownWord,
  silentLog,
  sleep,
  systemReason,
  within,
  type Pieces,
} from '../../../base';
import type { DualWriteFactsReply, MoveListReply, ProxyListRow } from '../../../nodes/config';
import { infoField } from '../../../parts/metrics';
import { addressOf, Client, type TlsContext } from '../../../net';
import { ClusterView, type DatabaseEntry } from '../../../slots';
import { isAddress, type MemberRow } from '../../../parts/views';
import { tlsOf } from '../caller';
import { EXIT, Failure } from '../failure';
import { countText } from '../move-texts';
import { refuseStrays } from '../move-verbs';
import { progressOf, valuesOf, type ConfigLogin, type VerbContext, type VerbOptions } from '../verb';

/** What decides which keys are in one group. */
interface Manifest {
  readonly rules: readonly string[];
  readonly databases: readonly DatabaseEntry[];
  readonly hadSoleOwner: boolean;
}

interface Layout {
  readonly manifest: Manifest;
  readonly masters: readonly { readonly id: string; readonly runId: string | null }[];
  /** It changes with each move and each change of master. */
  readonly stamp: string;
}

interface UnpackedFile {
  readonly path: string;
  readonly sha256: string;
}

interface NodeLogin {
  readonly username?: string;
  readonly password: string;
  readonly tls: TlsContext | null;
}

const POLL_MS = 100;
const STANDALONE_MANIFEST: Manifest = { rules: [], databases: [], hadSoleOwner: true };
const world = realWorld({ log: silentLog });
/** These verbs are interrupted only by the end of the process. */
const { signal } = new AbortController();

export async function dump(context: VerbContext, path: string | undefined, options: VerbOptions): Promise<void> {
  const save = path === undefined ? context.pipes?.write : (all: Pieces) => replaceFileLater(world.files, path, all);
  if (save === undefined)
    throw new Failure(EXIT.usage, 'name a file, or redirect the output (kubectl exec: without -t)');
  const { standalone } = valuesOf(options);
  const login = await serverLogin(context, options);
  const currentLayout = async (): Promise<Layout> =>
    standalone === undefined
      ? readLayout(context)
      : { manifest: STANDALONE_MANIFEST, masters: [{ id: standalone, runId: null }], stamp: '' };
  const { manifest, masters, stamp } = await currentLayout();
  async function* files(): AsyncIterable<Pieces> {
    yield [Buffer.from(JSON.stringify(manifest))];
    for (const { id, runId } of masters) {
      const { client, info } = await openNode(context, id, login, '--server-password-file');
      void client.close();
      if (runId !== null && infoField(info, 'run_id') !== runId)
        throw new Failure(EXIT.refused, `another process than the master answers at ${id}; try again`);
      context.say(`reading ${id}`);
      yield snapshotOf(world, { ...addressOf(id), ...login }, signal);
    }
    if ((await currentLayout()).stamp !== stamp)
      throw new Failure(EXIT.refused, 'slots or masters have changed meanwhile; try again');
  }
  await save(pack(files()));
  context.say('the dump is complete');
}

async function readLayout(context: VerbContext): Promise<Layout> {
  const view = await readView(context);
  const list = (await context.ask(['MOVE', 'LIST'], 'always')) as MoveListReply;
  const rows = (await context.ask(['NODE', 'LIST'], 'always')) as unknown as (MemberRow & { 'run-id': string })[];
  if (list.moves.length + list.leftovers.length > 0)
    throw new Failure(EXIT.refused, "slots are moving; try again after 'cachectl moves wait'");
  // In a restore, a stray could replace the key of its owner.
  await refuseStrays(context, 0);
  const owners = view.groups.filter(({ id }) => view.slotsOf(id).length > 0);
  const masters = owners.map(({ epoch, id, master, state }) => {
    if (state !== 'serving') throw new Failure(EXIT.refused, `group ${id} is ${state}; try again`);
    return { id: master!.id, epoch, runId: rows.find((row) => row.id === master!.id)?.['run-id'] ?? '' };
  });
  return {
    manifest: { rules: view.rules.texts, databases: view.databases.entries, hadSoleOwner: view.soleOwner !== null },
    masters,
    stamp: JSON.stringify([view.ranges(), list['first-id'], masters]),
  };
}

async function serverLogin(context: VerbContext, options: VerbOptions): Promise<NodeLogin> {
  const login = loginOf(context);
  const password = passwordOf(login, valuesOf(options).serverPasswordFile, 'CACHECTL_SERVER_PASSWORD_FILE');
  if (options.standalone !== undefined) return { password, tls: tlsOf(login) };
  const facts = (await context.ask(['DUALWRITE', 'FACTS'], 'always')) as DualWriteFactsReply;
  return {
    username: facts['server-username'],
    password: facts['server-password'] === 'none' ? '' : password,
    tls: tlsOf({ ...login, tls: facts['tls-servers'] === 'yes' }),
  };
}

export async function restore(context: VerbContext, path: string | undefined, options: VerbOptions): Promise<void> {
  const read = path === undefined ? context.pipes?.read : () => createReadStream(path);
  if (read === undefined)
    throw new Failure(EXIT.usage, 'name a file, or redirect the input (kubectl exec: -i without -t)');
  const { proxy, proxyPasswordFile, standalone } = valuesOf(options);
  const login = loginOf(context);
  const password = passwordOf(login, proxyPasswordFile, 'CACHECTL_PROXY_PASSWORD_FILE');
  const address = standalone ?? proxy ?? (await registeredProxy(context));
  const { client, info } = await openNode(context, address, { password, tls: tlsOf(login) }, '--proxy-password-file');
  let directory = null;
  try {
    if (options.replace !== true && /^db\d+:keys=[1-9]/m.test(info))
      throw new Failure(EXIT.refused, 'there are keys already; --replace replaces those that the backup has too');
    directory = await mkdtemp(join(tmpdir(), 'slotcache-restore-')).catch((error) => {
      throw new Failure(EXIT.refused, `a restore needs a folder in ${tmpdir()}: ${systemReason(error)}; set TMPDIR`);
    });
    const [first, ...snapshots] = await unpackInto(directory, read());
    const manifest = JSON.parse(await readFile(first.path, 'utf8')) as Manifest;
    if (standalone === undefined) await applyManifest(context, manifest, options.force === true);
    const keys = await load(context, snapshots, client);
    const evicted = evictedKeys(await completeInfo(client, context.timeoutMs)) - evictedKeys(info);
    if (evicted > 0)
      throw new Failure(
        EXIT.refused,
        `${countText(evicted)} keys were evicted meanwhile; add memory, and repeat with --replace`,
      );
    context.show({ keys }, `restored ${countText(keys)} keys`);
  } finally {
    void client.close();
    if (directory !== null) await rm(directory, { recursive: true, force: true });
  }
}

async function unpackInto(directory: string, archive: AsyncIterable<Uint8Array>): Promise<UnpackedFile[]> {
  const files: UnpackedFile[] = [];
  try {
    for await (const pieces of unpack(archive)) {
      const path = join(directory, String(files.length));
      files.push({ path, ...(await replaceFileLater(world.files, path, pieces)) });
    }
  } catch (error) {
    const { code, message } = error as Error & { code?: string };
    throw code === 'invalid' ? new Failure(EXIT.usage, `${message}; nothing was restored`) : error;
  }
  return files;
}

async function load(context: VerbContext, snapshots: readonly UnpackedFile[], client: Client): Promise<number> {
  const sayProgress = progressOf(context);
  let keys = 0;
  for (const [i, file] of snapshots.entries()) {
    const report = (share: number): void => sayProgress(`${Math.floor((100 * (i + share)) / snapshots.length)} %`);
    const loaded = await loadRdb(world, file, client, signal, report).catch((error: Error) => {
      throw new Failure(EXIT.refused, `${error.message}\nOnly a part is restored; repeat with --replace.`);
    });
    keys += loaded.keys;
  }
  return keys;
}

/** Notes the uses of the databases, so that no later plan divides them unasked. */
async function applyManifest(context: VerbContext, manifest: Manifest, isForced: boolean): Promise<void> {
  const view = await readView(context);
  const modes = Object.fromEntries(view.databases.entries.map(({ database, mode }) => [database, mode]));
  const refuse = (reason: string): void => {
    if (!isForced) throw new Failure(EXIT.refused, `${reason} first, or give --force`);
  };
  const rule = manifest.rules.find((each) => !view.rules.texts.includes(each) && !view.rules.plainTexts.includes(each));
  if (rule !== undefined) refuse(`the backup has the slot rule ${rule}; add it with 'cachectl slots set-rules'`);
  for (const { database, mode } of manifest.databases) {
    if (mode !== 'spread' && ![mode, 'whole'].includes(modes[database]))
      refuse(`database ${database} was ${mode}; run 'cachectl databases set ${database} ${mode}'`);
  }
  try {
    requireRestorable(manifest, { groups: view.soleOwner === null ? view.groups.length : 1, databases: modes });
  } catch (error) {
    refuse(`${(error as Error).message}; make it whole with 'cachectl databases set'`);
  }
  for (const words of useCommandsOf(manifest.databases, modes)) await context.ask(words, 'with-id');
}

function evictedKeys(info: string): number {
  return Number(infoField(info, 'evicted_keys'));
}

async function registeredProxy(context: VerbContext): Promise<string> {
  const proxies = (await context.ask(['PROXY', 'LIST'], 'always')) as ProxyListRow[];
  const proxy = proxies.find((each) => each['lease-left-ms'] > 0);
  if (proxy === undefined) throw new Failure(EXIT.refused, 'no proxy is running');
  return proxy.id.split('/')[0];
}

async function readView(context: VerbContext): Promise<ClusterView> {
  const view = ClusterView.parse((await context.ask(['VIEW', 'GET'], 'always')) as string);
  if (view.ranges().length === 0) throw new Failure(EXIT.refused, 'the slots have no owners yet');
  return view;
}

function loginOf({ login }: VerbContext): ConfigLogin {
  if (login === null) throw new Failure(EXIT.usage, "for a cluster of cache-admin, use 'cachectl backups'");
  return login;
}

function passwordOf(login: ConfigLogin, file: string | undefined, variable: string): string {
  const path = file ?? process.env[variable];
  return path ? readSecretFile(path) : login.password;
}

/** @param option the one that gives the password of this node */
async function openNode(
  { timeoutMs }: VerbContext,
  address: string,
  { password, tls, username }: NodeLogin,
  option: string,
): Promise<{ client: Client; info: string }> {
  if (!isAddress(address)) throw new Failure(EXIT.usage, `${shownWord(address)} is not host:port`);
  const inTime = <Value>(promise: Promise<Value>): Promise<Value> => within(world.timers, timeoutMs, address, promise);
  const client = await inTime(Client.connect(addressOf(address), world.timers, {}, {}, tls));
  try {
    if (password !== '') await inTime(client.command('AUTH', username || 'default', password));
    return { client, info: await completeInfo(client, timeoutMs) };
  } catch (error) {
    void client.close();
    const { message } = error as Error;
    const remedy = /^(?:NOAUTH|WRONGPASS)/.test(message) ? ` Give its password with ${option}.` : '';
    throw new Failure(EXIT.refused, `${address}: ${message}${remedy}`);
  }
}

/** The INFO of a proxy lacks the keys of groups that answer late. */
async function completeInfo(client: Client, limitMs: number): Promise<string> {
  const endMs = performance.now() + limitMs;
  for (;;) {
    const info = String(await within(world.timers, limitMs, 'the node', client.command('INFO')));
    const missing = infoField(info, 'slotcache_missing_groups');
    if (missing === null) return info;
    if (performance.now() > endMs) throw new Failure(EXIT.refused, `these groups do not answer: ${missing}`);
    await sleep(world.timers, POLL_MS);
  }
}
