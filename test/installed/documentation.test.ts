/**
 * The commands and programs of README.md and docs/ run as they are printed, with the installed package. docs/guides/production.md has
 * a test of its own, and so has `npm start`. The drill `kubernetes` plays the operations of docs/guides/kubernetes.md.
 */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import manifest from '../../package.json';
import { ROOT } from '../bin/daemon';
import { hasMachines, Machine } from './machine';
import { blocksOf, inlineCode, PAGES, textOf } from './pages';
import { emptyProject, install, pack, run } from './project';

/** The pages with shell commands, and the last line that these must print. */
const LAST_LINES: Readonly<Record<string, RegExp>> = {
  'README.md': /^OK$/,
  'docs/guides/applications.md': /^job$/,
  'docs/internals/control-plane.md': /^OK$/,
  'docs/internals/replication.md': /^master$/,
  'docs/guides/moving-in.md': /^The way back/,
  'docs/guides/scaling.md': /^9 +0 +- +idle/,
  'docs/guides/platform/README.md': /^OK$/,
  'docs/guides/platform/tls.md': /^OK$/,
  'docs/reference/cachectl.md': /--help/,
  'docs/reference/http-api.md': /"name":"orders"/,
};

const project = emptyProject();

beforeAll(async () =>
  install(
    project,
    await pack(project),
    `redis@${manifest.devDependencies.redis}`,
    `ioredis@${manifest.devDependencies.ioredis}`,
  ),
);
afterAll(() => rmSync(project, { recursive: true }));

test('no block of commands is left out', () => {
  const withCommands = PAGES.filter((page) => blocksOf(textOf(page), 'sh').length > 0);
  // The block of CONTRIBUTING.md installs Kubernetes and starts its drill, as .ci/run does.
  const others = ['CONTRIBUTING.md', 'docs/guides/kubernetes.md', 'docs/guides/production.md'];
  expect(withCommands.sort()).toEqual([...Object.keys(LAST_LINES), ...others].sort());
  const unmarked = PAGES.flatMap((page) => blocksOf(textOf(page), ''));
  expect(unmarked.filter((block) => /^(npx|cache|redis-)/m.test(block))).toEqual([]);
});

test.each(PAGES.flatMap((page) => blocksOf(textOf(page), 'ts').map((code) => [page, code])))(
  'a program of %s',
  async (_, code) => {
    writeFileSync(join(project, 'program.mjs'), code);
    await expect(run(project, 'node', 'program.mjs')).resolves.toBe('');
  },
);

// These programs run for minutes or hours.
test.each(inlineCode(/^npm (run \w+|start) -- /))('%s has only arguments that its usage names', async (line) => {
  const [command, args] = line.split(' -- ');
  const usage = await run(ROOT, 'node', 'scripts/run.mjs', command.split(' ').at(-1)!, '--help');
  for (const word of args.match(/[a-z-]+/g)!) expect(usage).toContain(word);
});

describe.skipIf(!hasMachines)('on a machine', () => {
  async function follow(page: string): Promise<Machine> {
    const machine = new Machine('local', project);
    onTestFinished(() => machine.stop());
    // The README uses npx in a project. The other pages assume a global installation.
    if (page !== 'README.md') await machine.run('npm install --global slotcache\ncd "$(mktemp -d)"');
    await runPage(machine, page);
    return machine;
  }

  async function runPage(machine: Machine, page: string): Promise<void> {
    const output = await machine.run(blocksOf(textOf(page), 'sh').join(''));
    expect(output.split('\n').at(-1)).toMatch(LAST_LINES[page]);
  }

  test('the commands of docs/guides/platform/README.md, and then those of the HTTP API and of TLS', async () => {
    const machine = await follow('docs/guides/platform/README.md');
    for (const page of ['docs/reference/http-api.md', 'docs/guides/platform/tls.md']) await runPage(machine, page);
  });

  test('the commands of docs/guides/applications.md', async () => {
    await runPage(await follow('docs/internals/control-plane.md'), 'docs/guides/applications.md');
  });

  test.each(['README.md', 'docs/internals/replication.md'])(
    'the commands of %s',
    async (page) => void (await follow(page)),
  );

  test('the commands of docs/internals/control-plane.md, docs/guides/moving-in.md and docs/guides/scaling.md, and then every cachectl in the text of a page', async () => {
    const machine = await follow('docs/internals/control-plane.md');
    await machine.run('redis-cli -p 6380 FLUSHALL\ncache-server --daemonize yes --save ""\nredis-cli SET moved yes');
    for (const page of ['docs/guides/moving-in.md', 'docs/guides/scaling.md', 'docs/reference/cachectl.md'])
      await runPage(machine, page);
    expect(await machine.run('redis-cli -p 6380 GET moved')).toBe('yes');
    const lines = inlineCode(/^cachectl /);
    expect(lines.length).toBeGreaterThan(10);
    for (const line of lines) {
      // A change of master is refused until the replica is in sync. Exit code 2 would be a wrong usage.
      if (/groups (switch|failover)/.test(line)) await machine.run(`until ${line}; do test $? = 1; sleep 1; done`);
      else await machine.run(line.includes('--follow') ? `timeout 2 ${line} || test $? = 124` : line);
    }
  });
});
