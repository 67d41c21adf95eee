/**
 * Disk syncs that fail (EIO) or take five seconds. With `always`, a server whose sync fails must not
 * acknowledge the writes of that sync, and must end. With `everysec`, it must refuse writes until it has
 * rewritten all data to a place where syncs succeed. If syncs hang with `everysec`, replies must stop before
 * more than two seconds of writes are at risk, and continue afterwards. Reads must go on meanwhile.
 */
import { mkdirSync } from 'node:fs';
import type { Client } from '../../src/net';
import { Folder } from '../harness/folder';
import { sleep, until } from '../harness/until';
import { judge, Load } from './load';
import { milliseconds, skipped, type Report } from '../harness/report';
import { appendOnlySettings, ServerProcess, type Policy, type Settings, type Target } from './server-process';
import { Strace, whyNoStrace } from './strace';

export const SYNC_FAULTS = ['always-fails', 'everysec-fails', 'everysec-hangs'] as const;
export type SyncFault = (typeof SYNC_FAULTS)[number];

const WARM_MS = 500;
const END_MS_MAX = 5000;
const REFUSED_MS_MAX = 3000;
const RECOVERY_MS_MAX = 10_000;
const HANG_MS = 5000;
const HANGS_MAX = 6;
/** The maximum time of writes at risk, and how late this process may notice a reply. */
const AT_RISK_MS_MAX = 2000;
const LATE_MS = 250;
const POLL_MS = 10;

type Measured = Pick<Report, 'figures' | 'values'>;

interface Setup {
  readonly server: ServerProcess;
  readonly settings: Settings;
  readonly output: string;
  readonly failures: string[];
}

export async function drillSync(target: Target, fault: SyncFault, seed: number): Promise<Report> {
  const reason = whyNoStrace();
  if (reason !== null) return skipped(reason);
  const folder = new Folder();
  const policy: Policy = fault === 'always-fails' ? 'always' : 'everysec';
  const dir = folder.at('data');
  mkdirSync(dir);
  const settings = appendOnlySettings(dir, policy);
  const server = await ServerProcess.start(target, settings);
  const setup: Setup = { server, settings, output: folder.at('strace'), failures: [] };
  try {
    const act = { 'always-fails': alwaysFails, 'everysec-fails': everysecFails, 'everysec-hangs': everysecHangs }[
      fault
    ];
    const measured = await act(setup, target, seed);
    return { ...measured, failures: target.isOurs ? setup.failures : [] };
  } finally {
    await server.kill();
    folder.dispose();
  }
}

async function alwaysFails({ server, output, failures }: Setup, target: Target, seed: number): Promise<Measured> {
  const before = await Load.begin(server, seed, 'before');
  await sleep(WARM_MS);
  before.end();
  await before.settled();
  const strace = await Strace.attach(server.pid, 'error=EIO', output);
  const after = await Load.begin(server, seed + 1, 'after');
  const endedInTime = await Promise.race([server.ended.then(() => true), sleep(END_MS_MAX).then(() => false)]);
  after.end();
  if (!strace.hasStruck) failures.push('no sync failed');
  if (!endedInTime) failures.push(`${target.name} continues although a sync has failed`);
  else if (server.child.exitCode === 0) failures.push('the exit code is 0');
  await server.kill();
  await after.settled();
  if (after.acknowledged > 0) failures.push(`${after.acknowledged} operations were acknowledged that were not synced`);
  const ending = endedInTime ? `ends with code ${server.child.exitCode}` : 'continues';
  const figures = `${before.acknowledged} acknowledged before; then EIO: ${after.acknowledged} acknowledged, ${ending}`;
  return { figures, values: { before: before.acknowledged, after: after.acknowledged } };
}

async function everysecFails(setup: Setup, target: Target, seed: number): Promise<Measured> {
  const { server, settings, output, failures } = setup;
  const load = await Load.begin(server, seed, 'load');
  const client = await server.connect();
  await sleep(WARM_MS);
  const strace = await Strace.attach(server.pid, 'error=EIO', output);
  const refusedMs = await timeUntil(client, false, REFUSED_MS_MAX);
  if (!strace.hasStruck) failures.push('no sync failed');
  if (refusedMs === null) failures.push('writes are accepted although syncs fail');
  await strace.detach();
  const recoveredMs = refusedMs === null ? 0 : await timeUntil(client, true, RECOVERY_MS_MAX);
  if (recoveredMs === null) failures.push('writes are refused although syncs succeed again');
  await sleep(WARM_MS);
  load.end();
  await server.kill();
  await load.settled();
  const again = await ServerProcess.start(target, settings);
  const { acknowledged, lost, problems } = await judge(await again.connect(), load, performance.now());
  await again.kill();
  failures.push(...problems);
  if (lost > 0) failures.push(`${lost} acknowledged operations are lost`);
  const refused =
    refusedMs === null ? 'writes are still accepted' : `writes are refused after ${milliseconds(refusedMs)}`;
  const recovered =
    recoveredMs === null
      ? 'and never accepted again'
      : `accepted again ${milliseconds(recoveredMs)} after the disk works again`;
  const figures = `${acknowledged} acknowledged, ${refused}, ${recovered}, ${lost} lost after kill -9`;
  return { figures, values: { acknowledged, lost, refusedMs: refusedMs ?? [], recoveredMs: recoveredMs ?? [] } };
}

async function everysecHangs({ server, output, failures }: Setup, _target: Target, seed: number): Promise<Measured> {
  const load = await Load.begin(server, seed, 'load');
  const reader = await server.connect();
  await sleep(WARM_MS);
  const strace = await Strace.attach(server.pid, `delay_enter=${HANG_MS * 1000}`, output);
  const attachedMs = performance.now();
  let lastMs = attachedMs;
  let stalledAfterMs = 0;
  let acknowledged = load.acknowledged;
  // The longest time without replies is the stall.
  let silenceMs = 0;
  let longestReadMs = 0;
  const hasStalled = (): boolean => silenceMs > HANG_MS / 5;
  // If a rewrite is changing files just now, replies wait for several syncs in a row.
  while (performance.now() - attachedMs < (hasStalled() ? AT_RISK_MS_MAX + HANG_MS + 1000 : HANGS_MAX * HANG_MS)) {
    await sleep(POLL_MS);
    const askedMs = performance.now();
    await reader.command('GET', 'probe');
    longestReadMs = Math.max(longestReadMs, performance.now() - askedMs);
    if (load.acknowledged === acknowledged) continue;
    acknowledged = load.acknowledged;
    const nowMs = performance.now();
    if (nowMs - lastMs > silenceMs) {
      silenceMs = nowMs - lastMs;
      stalledAfterMs = lastMs - attachedMs;
    }
    lastMs = nowMs;
  }
  load.end();
  if (!strace.hasStruck) failures.push('no sync was slow');
  await strace.detach();
  if (!hasStalled()) failures.push('replies have not stopped, or have not continued');
  if (stalledAfterMs > AT_RISK_MS_MAX + LATE_MS)
    failures.push(`replies stopped only after ${milliseconds(stalledAfterMs)}`);
  if (longestReadMs > HANG_MS / 2) failures.push('a read has waited for a sync');
  const stall = `replies stop ${milliseconds(stalledAfterMs)} after syncs begin to hang, for ${milliseconds(silenceMs)}`;
  const figures = `${acknowledged} acknowledged, ${hasStalled() ? stall : 'replies never stop'}, longest read ${milliseconds(longestReadMs)}`;
  return { figures, values: { acknowledged, stalledAfterMs, silenceMs, longestReadMs } };
}

/** Measures how long it takes until writes are accepted (or refused). Returns null if it takes too long. */
async function timeUntil(client: Client, areAccepted: boolean, withinMs: number): Promise<number | null> {
  const fromMs = performance.now();
  const elapsed = async () => (await isAccepted(client)) === areAccepted && performance.now() - fromMs;
  return until('the change', elapsed, withinMs, POLL_MS).catch(() => null);
}

function isAccepted(client: Client): Promise<boolean> {
  return client.command('SET', 'probe', 'x').then(
    () => true,
    () => false,
  );
}
