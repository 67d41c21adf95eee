/**
 * A single server for tests of the undo: with a small disk, a clock that can step, and the commands that its log prints.
 */
import { execFileSync } from 'node:child_process';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { realClock, realFiles, realTimers, type Files } from '../../src/base';
import { logIn } from '../../src/operations';
import { runProgram } from '../../src/programs/ctl/program';
import type { CommandArgument } from '../../src/resp';
import { makeFolder } from '../harness/folder';
import { freePort } from '../harness/ports';
import { insist, PATIENCE_MS, sleep } from '../harness/until';
import { StoredNode, type Settings } from '../nodes/server/persistence/stored-node';

export function bytesIn(folder: string): number {
  const sizeOf = (name: string): number => statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0;
  return readdirSync(folder, { recursive: true, encoding: 'utf8' }).reduce((all, name) => all + sizeOf(name), 0);
}

/** Real files that report a disk of this size, of which only this folder takes room. */
export function diskOf(folder: string, totalBytes: number): Files {
  return Object.assign(Object.create(realFiles), {
    isInMemory: () => false,
    totalBytes: () => totalBytes,
    freeBytes: () => totalBytes - bytesIn(folder),
  });
}

/** The words that a shell makes of a printed command, without the name of the program. */
export function wordsOf(command: string): string[] {
  return String(execFileSync('sh', ['-c', `printf '%s\\0' ${command}`]))
    .split('\0')
    .slice(1, -1);
}

export async function undoStage(settings: Settings = {}, diskBytes = 2 ** 34) {
  const [dir, port] = [makeFolder(), freePort()];
  const clock = {
    ...realClock,
    aheadMs: 0,
    monotonicMs: () => performance.now(),
    wallMs: (): number => Date.now() + clock.aheadMs,
  };
  const all = { dir, port: String(port), bind: '127.0.0.1', appendonly: 'yes', ...settings };
  const stored = await StoredNode.start(all, { clock, files: diskOf(dir, diskBytes) });
  const client = await logIn(
    realTimers,
    { host: '127.0.0.1', port, password: '' },
    { protocol: 2, limitMs: PATIENCE_MS },
  );
  onTestFinished(() => client.close().then(() => stored.stop()));
  const send = (commands: readonly (readonly CommandArgument[])[]) => client.pipeline(commands);

  /** @param meanwhile runs while the restore waits for its answer */
  async function run(command: string, meanwhile: () => Promise<unknown> = async () => undefined): Promise<string> {
    let text = '';
    const add = (part: string): void => void (text += part);
    const question = () => meanwhile().then(() => 'y');
    return `${await runProgram(wordsOf(command), { out: add, err: add, question })} ${text}`;
  }

  return {
    clock,
    dir,
    stored,
    send,
    run,
    say: (...lines: string[]) => send(lines.map((line) => line.split(' '))),
    restore: (words: string, meanwhile?: () => Promise<unknown>) =>
      run(`slotcache backups restore ${words} --standalone 127.0.0.1:${port}`, meanwhile),

    /** Returns a second that begins after all writes so far, and before all later ones. */
    nextSecond: async (): Promise<number> => {
      await sleep(1020 - (clock.wallMs() % 1000));
      return Math.floor(clock.wallMs() / 1000);
    },

    /** Takes the command of the oldest deletion out of the log. */
    printedUndo: () =>
      insist('the log has an undo', async () => {
        const at = stored.log.findIndex((line) => line.includes('To undo it, run: '));
        return at >= 0 && stored.log.splice(at, 1)[0].split('run: ')[1];
      }),

    rewrite: async (): Promise<void> => {
      const { rewrites } = stored.node.persistence;
      await client.pipeline([['BGREWRITEAOF']]);
      await insist('the rewrite ends', async () => !rewrites.isBusy && !rewrites.isScheduled);
    },
  };
}
