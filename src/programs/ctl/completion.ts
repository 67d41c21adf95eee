/**
 * Completion scripts for shells, generated from the tree of commands.
 *
 * Each script finds the command to which the words so far lead; it skips options and arguments. Then it offers
 * what can follow there: subcommands, choices and options.
 */
import type { Command } from 'commander';

export const SHELLS = ['bash', 'zsh', 'fish'] as const;
export type Shell = (typeof SHELLS)[number];

interface CommandNode {
  /** The command's words from the root, separated by spaces; '' for the root. */
  readonly path: string;
  readonly candidates: readonly (readonly [word: string, description: string])[];
}

/** Returns the script for a shell. @param program the root of the tree of commands */
export function completionScript(shell: Shell, program: Command): string {
  const name = program.name();
  const nodes = nodesOf(program, '', program);
  return { bash, zsh, fish }[shell](name, nodes);
}

function nodesOf(command: Command, path: string, root: Command): CommandNode[] {
  const common = root.options.filter(({ long }) => long !== '--version');
  const options = command === root ? root.options : [...command.options, ...common];
  const visible = options.filter(({ hidden }) => !hidden);
  const candidates = [
    ...command.commands.map((each) => [each.name(), each.description()] as const),
    ...command.registeredArguments.flatMap(({ argChoices = [] }) => argChoices.map((choice) => [choice, ''] as const)),
    ...visible.map(({ long, description }) => [long!, description] as const),
  ];
  const below = command.commands.flatMap((each) => nodesOf(each, `${path} ${each.name()}`.trimStart(), root));
  return [{ path, candidates }, ...below];
}

function bash(name: string, nodes: readonly CommandNode[]): string {
  const known = nodes.map(({ path }) => quoted(path)).join('|');
  const cases = nodes.map(({ path, candidates }) => `    ${quoted(path)}) words=${quoted(wordsOf(candidates))} ;;`);
  return `# ${name} completion bash > /etc/bash_completion.d/${name}
_${name}() {
  local cmd='' words='' next i
  for ((i = 1; i < COMP_CWORD; i++)); do
    next="\${cmd:+$cmd }\${COMP_WORDS[i]}"
    case "$next" in
      ${known}) cmd=$next ;;
    esac
  done
  case "$cmd" in
${cases.join('\n')}
  esac
  COMPREPLY=($(compgen -W "$words" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -F _${name} ${name}
`;
}

function zsh(name: string, nodes: readonly CommandNode[]): string {
  const known = nodes.map(({ path }) => quoted(path)).join('|');
  const cases = nodes.map(({ path, candidates }) => {
    const items = candidates.map(([word, description]) => quoted(`${word}:${description.replaceAll(':', '\\:')}`));
    return `    ${quoted(path)}) candidates=(${items.join(' ')}) ;;`;
  });
  return `#compdef ${name}
# ${name} completion zsh > ~/.zfunc/_${name}
_${name}() {
  local cmd='' next word
  local -a candidates
  for word in \${words[2,CURRENT-1]}; do
    next="\${cmd:+$cmd }$word"
    case $next in
      ${known}) cmd=$next ;;
    esac
  done
  case $cmd in
${cases.join('\n')}
  esac
  _describe ${name} candidates
}
compdef _${name} ${name}
`;
}

function fish(name: string, nodes: readonly CommandNode[]): string {
  const known = nodes.map(({ path }) => quoted(path)).join(' ');
  const lines = nodes.flatMap(({ path, candidates }) =>
    candidates.map(([word, description]) => {
      const what = word.startsWith('--') ? `-l ${word.slice(2)}` : `-a ${word}`;
      return `complete -c ${name} -n ${quoted(`__${name}_at "${path}"`)} ${what} -d ${quoted(description)}`;
    }),
  );
  return `# ${name} completion fish > ~/.config/fish/completions/${name}.fish
function __${name}_at
  set -l cmd ''
  set -l words (commandline -opc)
  for word in $words[2..]
    set -l next (string trim -- "$cmd $word")
    contains -- $next ${known}; and set cmd $next
  end
  test "$cmd" = "$argv[1]"
end
complete -c ${name} -f
${lines.join('\n')}
`;
}

function wordsOf(candidates: CommandNode['candidates']): string {
  return candidates.map(([word]) => word).join(' ');
}

function quoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}
