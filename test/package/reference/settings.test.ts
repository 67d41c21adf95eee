import { expect, test } from 'vitest';
import { REMOVED_SETTING, type Setting } from '../../../src/base';
import { CLUSTER_SETTINGS } from '../../../src/nodes/config/state/cluster-settings';
import { adminDaemon } from '../../../src/programs/daemon/cache-admin';
import { agentDaemon } from '../../../src/programs/daemon/cache-agent';
import { configDaemon } from '../../../src/programs/daemon/cache-config';
import { mirrorDaemon } from '../../../src/programs/daemon/cache-mirror';
import { proxyDaemon } from '../../../src/programs/daemon/cache-proxy';
import { serverDaemon } from '../../../src/programs/daemon/cache-server';
import type { Daemon } from '../../../src/programs/daemon/daemon';
import { defaultText, helpText } from '../../../src/programs/daemon/help';
import { DESCRIPTION } from '../../../src/programs/machine/program';
import { machineSettings } from '../../../src/programs/machine/settings';
import { LISTENER_SETTINGS } from '../../../src/net';
import { IGNORED_VALUES, SERVER_DIRECTIVES } from '../../../src/nodes/server/settings/directives';
import { expectCurrent } from '../../generated';
import { code, markdownTable } from './markdown-table';

type Program = Pick<Daemon, 'name' | 'description' | 'ignoredSettings'> & {
  settings: { table: Record<string, Setting<unknown>> };
};

const MACHINE: Program = { name: 'slotcache node', description: DESCRIPTION, settings: machineSettings() };
const WITH_CONFIG_SET: Program[] = [serverDaemon, proxyDaemon];
const DAEMONS: Daemon[] = [serverDaemon, proxyDaemon, configDaemon, mirrorDaemon, adminDaemon, agentDaemon];

type Entry = [name: string, setting: Setting<unknown>];

function entriesOf({ settings, ignoredSettings = [] }: Program, kind: 'working' | 'ignored'): Entry[] {
  return Object.entries(settings.table)
    .filter(([name, setting]) => setting !== REMOVED_SETTING && ignoredSettings.includes(name) === (kind === 'ignored'))
    .sort(([a], [b]) => (a < b ? -1 : 1));
}

function configSetOf([name, { traits }]: Entry): string {
  if (traits.immutable && !LISTENER_SETTINGS.includes(name)) return 'no';
  return traits.protected ? 'protected' : 'yes';
}

function meaningOf({ traits: { does, alias, newerNames = [] } }: Setting<unknown>): string {
  const others = [alias ?? [], newerNames].flat().map(code);
  return others.length === 0 ? does : `${does} Also named ${others.join(', ')}.`;
}

function sectionOf(daemon: Program): string {
  const hasConfigSet = WITH_CONFIG_SET.includes(daemon);
  const rows = entriesOf(daemon, 'working').map(([name, setting]) => [
    code(name),
    setting.traits.takes ?? (setting.takesWords ? 'words' : 'text'),
    code(defaultText(setting)),
    ...(hasConfigSet ? [setting.scope!, configSetOf([name, setting])] : []),
    meaningOf(setting),
  ]);
  return `## ${daemon.name}

${daemon.description}${hasConfigSet ? '' : `\n${daemon === configDaemon ? 'Its `CONFIG SET` changes only passwords: any other' : 'It has no `CONFIG SET`: a'} change of a setting needs a restart.`}

${markdownTable(['setting', 'values', 'default', ...(hasConfigSet ? ['scope', 'CONFIG SET'] : []), 'meaning'], rows)}
${daemon === serverDaemon ? redisSections() : ignoredSentence(daemon)}`;
}

function ignoredSentence({ ignoredSettings }: Program): string {
  return ignoredSettings ? `\nThese are accepted but have no effect: ${ignoredSettings.map(code).join(', ')}.\n` : '';
}

function redisSections(): string {
  const rows = entriesOf(serverDaemon, 'ignored').map(([name, setting]) => [
    code(name),
    code(defaultText(setting)),
    setting.traits.inert ? 'yes' : 'no',
    meaningOf(setting),
  ]);
  const directives = Object.keys(SERVER_DIRECTIVES)
    .filter((name) => !(name in IGNORED_VALUES))
    .sort();
  const ignored = directives.filter((name) => SERVER_DIRECTIVES[name](['any']) === null);
  const refused = directives.filter((name) => !ignored.includes(name) && name !== 'loadmodule');
  const harmless = Object.entries(IGNORED_VALUES).map((words) => code(words.join(' ')));
  return `
### Settings of Redis that are ignored

cache-server checks and stores these, and \`CONFIG GET\` shows them, but they have no effect. For most of them it logs a
warning at the start if the value is not the default.

${markdownTable(['setting', 'default', 'warning', 'meaning in Redis'], rows)}

These directives of other versions of Redis and Valkey are skipped in a file, on the command line and, except for those of modules, by CONFIG SET:
${ignored.map(code).join(', ')}.

### Settings of Redis that are refused

cache-server does not start with ${refused.map(code).join(', ')}, because it would be unsafe to ignore it.

\`loadmodule\` accepts the files of JSON and Bloom filters, which are built in. It skips those of search, time series and gears with a
warning, and refuses all others.

These are accepted only with the value shown: ${harmless.join(', ')}.
`;
}

function clusterTable(): string {
  const rows = Object.entries(CLUSTER_SETTINGS).map(([name, { initial, least, most, does }]) => {
    const range = most === Number.MAX_SAFE_INTEGER ? `${least} or more` : `${least} – ${most}`;
    return [code(name), String(initial), range, does];
  });
  return markdownTable(['setting', 'default', 'allowed', 'what it does'], rows);
}

test('docs/reference/settings.md has every setting', () => {
  const page = `# Settings

Every setting of each daemon, with its allowed values and its default. \`npm run generate\` writes this page.

${[...DAEMONS, MACHINE].map(({ name }) => `[${name}](#${name.replace(' ', '-')})`).join(' · ')} · [the whole cluster](#the-whole-cluster)

Give a setting in the configuration file as \`maxmemory 4gb\`, or on the command line as \`--maxmemory 4gb\` or
\`--maxmemory=4gb\`. The command line wins. \`--help\` lists the settings too.

- A **size** is a number of bytes, and may have a unit: \`1k\` is 1000 and \`1kb\` is 1024; likewise \`m\`, \`mb\`, \`g\` and \`gb\`.
  Files and flags also take \`1.5gb\`, \`512Mi\` and \`2GiB\`; CONFIG SET does not, as in Redis.
- **Words** are separated by blanks, and addresses also by commas. \`""\` is the empty value.
- The column **CONFIG SET** says whether that command changes the setting while the daemon runs. For a protected setting,
  \`enable-protected-configs\` must allow it.
- The column **scope** says to whom a setting of a data node or proxy belongs:

| scope | meaning | how to give it |
| --- | --- | --- |
| cluster | One value suits all daemons. | [\`slotcache settings set\`](../guides/settings.md), a flag, a file, or the spec on the platform |
| node | It depends on the machine or the data of one daemon. | a flag, a file, or the spec on the platform |
| setup | It concerns the files, addresses, access or membership of one daemon. | a flag or a file |
| secret | It is a password, or tells who may log in. | a flag or a file |

${[...DAEMONS, MACHINE].map(sectionOf).join('\n')}
## The whole cluster

The config servers store these. \`slotcache settings set <name> <value>\` changes one while the cluster runs.

${clusterTable()}
`;
  expectCurrent('docs/reference/settings.md', page);
});

test.each(DAEMONS)('--help of $name lists exactly the settings that work', (daemon) => {
  const listed = helpText(daemon).match(/(?<=^ {2})\S+(?= )/gm)!;
  expect(listed.sort()).toEqual(entriesOf(daemon, 'working').map(([name]) => name));
});
