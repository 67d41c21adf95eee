/**
 * Generates docs/reference/commands.md from the command table. Do not edit that file by hand.
 *
 * A test compares the file with this text; `npm run generate` writes it.
 */
import { commands, families } from '../../../src/commands/catalogue';
import { flagNames } from '../../../src/commands/flags';
import { isOnlyInProxy } from '../../../src/commands/families/proxy';
import type { CommandSpec } from '../../../src/commands/table';

export function commandsMarkdown(): string {
  const all = commands.all.filter((spec) => spec.container === null);
  const lines = [
    '# Commands',
    '',
    `The ${all.length} commands and subcommands that slotcache knows. \`npm run generate\` writes this page`,
    'from their declarations. In a usage line, lower-case words are values, `[ ]` is optional, `|`',
    'separates alternatives, `...` repeats what precedes it.',
    '',
  ];
  for (const name of new Set(families.map((family) => family.name))) {
    lines.push(`## ${name[0].toUpperCase()}${name.slice(1)}`, '');
    const own = all.filter((spec) => spec.family === name).sort((a, b) => (a.name < b.name ? -1 : 1));
    for (const spec of own) lines.push(...entry(spec));
  }
  return lines.join('\n').trimEnd() + '\n';
}

function entry(spec: CommandSpec): string[] {
  const { usage, does, reply, cost, since, history, deprecated } = spec.declaration;
  const facts = [
    `- Replies: \`${reply}\``,
    `- Cost: ${cost.replaceAll('*', '\\*')}`,
    spec.isInRedis
      ? `- Since Redis ${since}${historyText(history)}`
      : isOnlyInProxy(spec)
        ? `- Only ${spec.name.startsWith('CLUSTER') ? 'with `cluster-clients`, or `cluster-protocol` of a proxy' : 'in `cache-proxy`'}`
        : '- Not in Redis',
  ];
  const flags = flagNames(spec.flags);
  if (flags.length > 0) facts.push(`- Flags: ${flags.map((flag) => flag.replaceAll('_', '\\_')).join(', ')}`);
  if (spec.fanout !== null) facts.push(`- Through the proxy: split ${spec.fanout}, merged: ${spec.merge}`);
  if (deprecated !== undefined) facts.push(`- Deprecated since ${deprecated.since}; instead: ${deprecated.instead}`);
  return [`### ${spec.name}`, '', '```', `${spec.name} ${usage}`.trimEnd(), '```', '', does, '', ...facts, ''];
}

function historyText(history: Readonly<Record<string, string>> | undefined): string {
  if (history === undefined) return '';
  const changes = Object.entries(history).map(([version, what]) => `${version}: ${what.replace(/\.$/, '')}`);
  return `; ${changes.join('; ')}`;
}
