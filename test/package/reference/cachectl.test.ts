/**
 * Generates docs/reference/cachectl.md from the tree of commands, which also gives `--help`.
 */
import type { Command, Option } from 'commander';
import { test } from 'vitest';
import { PLATFORM_VERBS } from '../../../src/programs/ctl/platform/verbs';
import { isCurrent } from '../../../src/programs/ctl/front';
import { makeProgram } from '../../../src/programs/ctl/program';
import { expectCurrent } from '../../generated';

const frontWith = (option: string) => makeProgram({ out: () => {}, err: () => {} }, [option], 'slotcache');
const [program, withAdmin] = [frontWith('--servers'), frontWith('--admin')];
const pathOf = (command: Command) => command.createHelp().commandUsage(command).split(' ').slice(1, 3).join(' ');
const isOfPlatform = (command: Command) => PLATFORM_VERBS.some(({ name }) => name.split(' ')[0] === command.name());
/** These words have verbs for one cluster and for the platform. */
const OF_BOTH = ['backups', 'keys'];
const ownVerbsOf = (command: Command) =>
  command.commands.filter(
    (each) => (command.parent === withAdmin) === (pathOf(each) !== 'keys largest') || command.name() !== 'keys',
  );
const sentence = (text: string): string => `${text[0].toUpperCase()}${text.slice(1)}.`;

function optionText({ defaultValueDescription: fallback, description, envVar, flags }: Option): string {
  return `- \`${flags}\`: ${description}${fallback ? ` (${fallback})` : ''}${envVar ? `; or set \`${envVar}\`` : ''}`;
}

function verbText(command: Command): string {
  const usage = command.createHelp().commandUsage(command).replace(' [options]', '');
  const options = command.options.map(optionText).join('\n');
  const choices = command.registeredArguments.flatMap(({ description }) => (description ? ` (${description})` : []));
  return `**\`${usage}\`**: ${command.description()}${choices.join('')}.\n\n${options}`.trimEnd();
}

function titleOf(command: Command): string {
  return command.name() + (command.parent === withAdmin && OF_BOTH.includes(command.name()) ? ' of the platform' : '');
}

function sectionsOf(commands: readonly Command[]): string {
  const parts = commands.flatMap((command) => [
    `### ${titleOf(command)}`,
    ...(command.commands.length === 0
      ? [verbText(command)]
      : [sentence(command.description().replace('platform: ', '')), ...ownVerbsOf(command).map(verbText)]),
  ]);
  return [
    commands.map((command) => `[${command.name()}](#${titleOf(command).replaceAll(' ', '-')})`).join(' · '),
    ...parts,
  ].join('\n\n');
}

const PAGE = `# The command line

\`slotcache --help\` has the daily verbs. This page lists all, with their arguments and options. Some go to the config servers of
[one cluster](#commands-for-one-cluster), and the others to cache-admin, which runs [the platform](#commands-for-the-platform).
\`npm run generate\` writes this page.

\`\`\`sh
slotcache status
slotcache groups switch --help
\`\`\`

An \`<argument>\` is required, an \`[argument]\` is optional, and \`...\` means several. An address is \`host:port\` or \`host port\`.
On a machine of \`slotcache node\`, a verb uses the login of that machine, unless you give an address, a password or \`--tls\`.
It finds that login in the directory of the running \`slotcache node\`, or else in \`/var/lib/slotcache\`. \`--node-dir\` names another directory.
A value in parentheses after an option is its default. Replies go to standard output, and progress and errors to standard error.

The program \`cachectl\` takes the same verbs, and prints \`status\`, \`events\` and \`settings\` in a form for scripts. Its \`backups\` are always those of the platform, and it lacks
\`settings list\`, \`settings unset\`, \`keys largest\` and \`configs recover\`. In both programs, \`dump\`, \`dumps\`, \`restore\` and \`recover\` stand for \`backups create\`, \`backups list\`, \`backups restore\` and \`configs recover\`.

| exit code | meaning |
| --- | --- |
| 0 | It is done. |
| 1 | It was refused or has failed, or its outcome is unknown. \`slotcache\` also has this code for an unknown verb. |
| 2 | The command or its input is wrong. |
| 3 | No config server or admin could answer. |
| 4 | \`shape\` has reached its time limit. |
| 5 | \`check\` has found warnings, or has got no verdict. |
| 6 | \`check\` has found that clients fail. |

## Options of every command

${program.options.map(optionText).join('\n')}

## Commands for one cluster

Name its config servers with \`--servers\`. For a cluster of the platform, use \`--cluster\` and a token instead.

${sectionsOf(program.commands.filter((command) => isCurrent(command) && (!isOfPlatform(command) || OF_BOTH.includes(command.name()))))}

## Commands for the platform

These use [the HTTP API](http-api.md) at \`--admin\`. Log in first, with \`export CACHECTL_TOKEN=$(slotcache login <account>)\`.
A command that changes a cluster shows its plan and asks. The change then runs as a task, even if you interrupt the command.

${sectionsOf(withAdmin.commands.filter(isOfPlatform))}
`;

test('the page on cachectl is current', () => expectCurrent('docs/reference/cachectl.md', PAGE));
