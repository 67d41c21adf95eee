/**
 * The parser accepts each command that a remedy, a message or a page prints. A command that is only named may lack its arguments.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { makeProgram, parse } from '../../../src/programs/ctl/program';

const ROOT = join(import.meta.dirname, '../../..');
/** bin/slotcache.ts starts other programs for these. */
const OTHER_PROGRAMS = /^(node|--(groups|replicas|port|platform|cluster-clients))\b/;
const QUOTED = /(?<=['`])(?:npx )?(slotcache|cachectl) ((?:\$\{[^}]*\}|[^'`\n])+)(?=['`])/g;
const IN_SHELL = /(?:^|[;|&(] ?|until |-- |npx |sudo )(slotcache|cachectl) ((?:<[a-z-]+>|[^;|&<>#)\n])+)/gm;
const WORD = /"[^"]*"|'[^']*'|\S+/g;
/** These strings only begin with the name of the product. */
const NO_COMMANDS = /^(or redis|CA |cluster$)/;
const PARSED = new Error('parsed');

function commandsOf(path: string): [name: string, line: string][] {
  const text = readFileSync(join(ROOT, path), 'utf8').replaceAll('\\\n', ' ');
  const code = /\.tsx?$/.test(path) ? text.replace(/^\s*(\/\/|\/?\*).*/gm, '') : text;
  const blocks = path.endsWith('.md')
    ? [...text.matchAll(/^ *```(?:sh|bash)\n(.*?)```/gms)].map((match) => match[1])
    : [];
  const inShell = [...blocks, ...(path.endsWith('NOTES.txt') ? [text] : [])].flatMap((block) => [
    ...block.replace(/\$\((?!slotcache|cachectl)[^)]*\)|\{\{.*?\}\}/g, 'X').matchAll(IN_SHELL),
  ]);
  return [...code.matchAll(QUOTED), ...inShell].map(([, name, line]) => [name, line.trim()]);
}

/** Null if the parser accepts it. */
async function refusalOf(line: string): Promise<string | null> {
  let refusal = '';
  const terminal = { out: () => undefined, err: (text: string) => void (refusal += text) };
  const program = makeProgram(terminal).hook('preAction', (_, command) => {
    // A word without a verb lists, and its action would refuse a further word.
    throw command.commands.length > 0 && command.args.length > 0 ? new Error('unknown verb') : PARSED;
  });
  const plain = line
    .replace(/\$\{mode\}|MODE/, 'whole')
    .replace(/\$\{\[name, role.*?\}/, 'name role')
    .replace(/(?<=\S)\$\{[^}]*\}/g, '')
    .replace(/\$\{[^}]*\}|<[a-z -]+>/g, '1');
  const words = plain.replace(/ ?[[…].*/, '').match(WORD) ?? [];
  const error = await parse(program, words).catch((cause: Error & { exitCode?: number }) => cause);
  if (error === undefined || error === PARSED || error.exitCode === 0) return null;
  const isOnlyNamed =
    words.every(
      (word, i) => (i < (words[1] === 'backups' ? 3 : 2) && /^[a-z-]+$/.test(word)) || word.startsWith('--'),
    ) || line.includes('…');
  if (isOnlyNamed && /missing required|argument missing|^Usage:/.test(refusal)) return null;
  return refusal.split('\n')[0] || error.message;
}

test('no printed command is refused', async () => {
  const paths = ['src', 'console', 'docs', 'deploy', 'examples']
    .flatMap((folder) =>
      readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' }).map((name) => `${folder}/${name}`),
    )
    .filter((path) => /\.(tsx?|md|txt|yaml)$/.test(path) && path !== 'docs/reference/cachectl.md');
  const refusals: string[] = [];
  let count = 0;
  for (const path of ['README.md', ...paths])
    for (const [name, line] of commandsOf(path)) {
      // A verb that is a variable cannot be checked.
      if (OTHER_PROGRAMS.test(line) || NO_COMMANDS.test(line) || /^(\$\{|<|v=)|^\w+ \$\{verb/.test(line)) continue;
      const refusal = await refusalOf(line);
      if (refusal !== null) refusals.push(`${path}: ${name} ${line}: ${refusal}`);
      count++;
    }
  expect(refusals).toEqual([]);
  expect(count).toBeGreaterThan(400);
});

test.each(['statsu', 'settings sett a b', 'shape --shards 3', 'settings set maxmemory', 'groups switch 1 2'])(
  'the check refuses %s',
  async (line) => expect(await refusalOf(line)).not.toBeNull(),
);
