/**
 * Generates docs/reference/cachectl.md from the tree of commands, which also gives `--help`.
 */
import type { Command, Option } from 'commander';
import { test } from 'vitest';
import { PLATFORM_VERBS } from '../../../src/programs/ctl/platform/verbs';
import { makeProgram } from '../../../src/programs/ctl/program';
import { expectCurrent } from '../../generated';

const program = makeProgram({ out: () => {}, err: () => {} });
const pathOf = (command: Command): string =>
  (command.parent === program ? '' : `${pathOf(command.parent!)} `) + command.name();
const isOfPlatform = (verb: Command) => PLATFORM_VERBS.some(({ name }) => name === pathOf(verb));
const verbsOf = (command: Command): Command[] =>
  command.commands.length === 0 ? [command] : command.commands.flatMap(verbsOf);
const sentence = (text: string): string => `${text[0].toUpperCase()}${text.slice(1)}.`;

function optionText({ defaultValueDescription: fallback, description, envVar, flags }: Option): string {
  return `- \`${flags}\`: ${description}${fallback ? ` (${fallback})` : ''}${envVar ? `; or set \`${envVar}\`` : ''}`;
}

function verbText(command: Command): string {
  const usage = command.createHelp().commandUsage(command).replace(' [options]', '');
  const options = command.options.map(optionText).join('\n');
  return `**\`${usage}\`**: ${command.description()}.\n\n${options}`.trimEnd();
}

function sectionsOf(ofPlatform: boolean): string {
  const sections = program.commands.flatMap((command) => {
    const verbs = verbsOf(command).filter((verb) => isOfPlatform(verb) === ofPlatform);
    if (verbs.length === 0) return [];
    // An object may have verbs in both parts of the page.
    const title = command.name() + (ofPlatform && verbs.length < verbsOf(command).length ? ' of the platform' : '');
    const opening = command.commands.length === 0 ? [] : [sentence(command.description().replace('platform: ', ''))];
    const link = `[${command.name()}](#${title.replaceAll(' ', '-')})`;
    return { link, text: [`### ${title}`, ...opening, ...verbs.map(verbText)].join('\n\n') };
  });
  return [sections.map(({ link }) => link).join(' · '), ...sections.map(({ text }) => text)].join('\n\n');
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

\`cachectl\` is a second name of the same program. An option counts before a variable, so \`--servers\` overrides \`CACHECTL_CLUSTER\`.

| exit code | meaning |
| --- | --- |
| 0 | It is done. |
| 1 | It was refused or has failed, or its outcome is unknown. |
| 2 | The command or its input is wrong. |
| 3 | No config server or admin could answer. |
| 4 | \`shape\` has reached its time limit. |
| 5 | \`check\` has found warnings, or has got no verdict. |
| 6 | \`check\` has found that clients fail. |

## Options of every command

${program.options.map(optionText).join('\n')}

## Commands for one cluster

Name its config servers with \`--servers\`. For a cluster of the platform, use \`--cluster\` and a token instead.

${sectionsOf(false)}

## Commands for the platform

These use [the HTTP API](http-api.md) at \`--admin\`. Log in first, with \`export CACHECTL_TOKEN=$(slotcache login <account>)\`.
A command that changes a cluster shows its plan and asks. The change then runs as a task, even if you interrupt the command.

${sectionsOf(true)}
`;

test('the page on cachectl is current', () => expectCurrent('docs/reference/cachectl.md', PAGE));
