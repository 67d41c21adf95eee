/**
 * Builds the replies of COMMAND INFO and COMMAND DOCS from the table, as plain trees.
 *
 * These replies are rare and deeply nested, so they are built as data first and then written by `writeReplyTree`. The
 * shapes are those of Redis 7.2: sets and maps stay sets and maps in RESP3 and become arrays in RESP2. Names are in
 * lower case, with a bar between container and subcommand.
 */
import type { ReplyWriter } from '../resp';
import { categoryNames, flagNames, wordsOf } from './flags';
import type { Argument } from './grammar';
import { keyFlagsOf, type CommandArguments, type KeySpec } from './keys';
import { moduleOf } from './modules';
import type { CommandSpec } from './table';

/** A reply as data. Strings are bulk strings, numbers are integers. */
export type ReplyTree =
  | string
  | number
  | null
  | { readonly kind: 'status'; readonly text: string }
  | { readonly kind: 'array' | 'set'; readonly items: readonly ReplyTree[] }
  | { readonly kind: 'map'; readonly pairs: readonly ReplyPair[] };

export type ReplyPair = readonly [ReplyTree, ReplyTree];

/** The command's name as replies and error texts have it: 'get', 'client|id'. */
export function replyName(spec: CommandSpec): string {
  return spec.lowerCaseName.replace(' ', '|');
}

/**
 * A command's entry in COMMAND INFO: ten elements, of which the last is an array, or an empty set if there are no
 * subcommands. (Redis documentation, COMMAND.)
 * @param moreTips gives tips besides those of the declaration
 */
export function commandInfo(spec: CommandSpec, moreTips: (spec: CommandSpec) => readonly string[]): ReplyTree {
  const subcommands = shownSubcommands(spec);
  return array([
    replyName(spec),
    spec.arity,
    statuses(flagNames(spec.flags)),
    spec.firstKey,
    spec.lastKey,
    spec.keyStep,
    statuses(categoryNames(spec.categories).map((name) => '@' + name)),
    { kind: 'set', items: [...tipsOf(spec), ...moreTips(spec)] },
    { kind: 'set', items: spec.keyLayout.specs.map(keySpecReply) },
    subcommands.length === 0
      ? { kind: 'set', items: [] }
      : array(subcommands.map((each) => commandInfo(each, moreTips))),
  ]);
}

/** A command's value in the map that COMMAND DOCS replies. */
export function commandDocs(spec: CommandSpec): ReplyTree {
  const { does, since, cost, history, deprecated } = spec.declaration;
  const pairs: ReplyPair[] = [
    ['summary', does],
    ['since', since],
    ['group', spec.family],
    ['complexity', cost],
  ];
  const module = moduleOf(spec);
  if (module !== null) pairs.push(['module', module]);
  if (deprecated !== undefined) {
    pairs.push(['doc_flags', statuses(['deprecated'])]);
    pairs.push(['deprecated_since', deprecated.since], ['replaced_by', deprecated.instead]);
  }
  if (history !== undefined) {
    pairs.push(['history', { kind: 'set', items: Object.entries(history).map(array) }]);
  }
  if (spec.items.length > 0) pairs.push(['arguments', argumentsReply(spec, spec.items)]);
  const subcommands = shownSubcommands(spec);
  if (subcommands.length > 0)
    pairs.push(['subcommands', map(subcommands.map((each) => [replyName(each), commandDocs(each)]))]);
  return map(pairs);
}

/** The flags of the keys that key spec `spec` found in `args`, as COMMAND GETKEYSANDFLAGS replies them. */
export function keyFlags(command: CommandSpec, spec: number, args: CommandArguments): ReplyTree {
  const words = command.declaration.keysOf?.(args);
  return statuses(words === undefined ? (command.keyLayout.specs[spec]?.flags ?? []) : keyFlagsOf(words));
}

/** The tips of COMMAND INFO: those that follow from `fanout` and `merge`, and those that the declaration adds. */
export function tipsOf(spec: CommandSpec): string[] {
  const tips: string[] = [];
  if (spec.fanout === 'by key') tips.push('request_policy:multi_shard');
  if (spec.fanout === 'all groups') tips.push('request_policy:all_shards');
  if (spec.merge === 'sum') tips.push('response_policy:agg_sum');
  if (spec.merge === 'all ok') tips.push('response_policy:all_succeeded');
  return tips.concat(wordsOf(spec.declaration.tips ?? ''));
}

function shownSubcommands(spec: CommandSpec): readonly CommandSpec[] {
  return spec.subcommands === null || spec.container?.hidesSubcommands === true ? [] : spec.subcommands.roots;
}

function keySpecReply({ begin, find, flags }: KeySpec): ReplyTree {
  const beginSpec: ReplyPair[] = [];
  if (begin.kind === 'index') beginSpec.push(['index', begin.index]);
  if (begin.kind === 'keyword') beginSpec.push(['keyword', begin.keyword], ['startfrom', begin.startFrom]);
  const findSpec: ReplyPair[] = [];
  if (find.kind === 'range') findSpec.push(['lastkey', find.lastKey], ['keystep', find.step], ['limit', find.limit]);
  if (find.kind === 'keynum')
    findSpec.push(['keynumidx', find.countAt], ['firstkey', find.firstKey], ['keystep', find.step]);
  const typed = (type: string, spec: ReplyPair[]): ReplyTree =>
    map([
      ['type', type],
      ['spec', map(spec)],
    ]);
  return map([
    ['flags', statuses(flags)],
    ['begin_search', typed(begin.kind, beginSpec)],
    ['find_keys', typed(find.kind, findSpec)],
  ]);
}

const ARGUMENT_TYPES = { token: 'pure-token', choice: 'oneof', block: 'block' } as const;

function argumentsReply(spec: CommandSpec, items: readonly Argument[]): ReplyTree {
  return array(
    items.map((item) => {
      const keySpec = spec.keyLayout.specOf.get(item);
      // A shard channel is routed like a key, but documented as a string.
      const isChannel = keySpec !== undefined && spec.keyLayout.specs[keySpec].flags.includes('not_key');
      const type = item.kind === 'value' ? item.type : ARGUMENT_TYPES[item.kind];
      const pairs: ReplyPair[] = [
        ['name', item.name],
        ['type', isChannel ? 'string' : type],
      ];
      if (keySpec !== undefined && !isChannel) pairs.push(['key_spec_index', keySpec]);
      if (item.token !== null) pairs.push(['token', item.token]);
      const flags: string[] = [];
      if (item.optional) flags.push('optional');
      if (item.repeated) flags.push('multiple');
      if (item.repeatsToken) flags.push('multiple_token');
      if (flags.length > 0) pairs.push(['flags', statuses(flags)]);
      if (item.parts.length > 0) pairs.push(['arguments', argumentsReply(spec, item.parts)]);
      return map(pairs);
    }),
  );
}

function array(items: readonly ReplyTree[]): ReplyTree {
  return { kind: 'array', items };
}

function map(pairs: readonly ReplyPair[]): ReplyTree {
  return { kind: 'map', pairs };
}

function statuses(words: readonly string[]): ReplyTree {
  return { kind: 'set', items: words.map((text) => ({ kind: 'status', text })) };
}

/**
 * Writes a reply that was built as a tree. Only COMMAND INFO and COMMAND DOCS need this, because they are deeply
 * nested, rare and derived from the table. All other replies are written directly; see ReplyWriter.
 */
export function writeReplyTree(reply: ReplyWriter, tree: ReplyTree): void {
  if (tree === null) return reply.null();
  if (typeof tree === 'string') return reply.text(tree);
  if (typeof tree === 'number') return reply.integer(tree);
  switch (tree.kind) {
    case 'status':
      return reply.simple(tree.text);
    case 'map':
      reply.map(tree.pairs.length);
      for (const [key, value] of tree.pairs) {
        writeReplyTree(reply, key);
        writeReplyTree(reply, value);
      }
      return;
    case 'array':
    case 'set':
      if (tree.kind === 'set') reply.set(tree.items.length);
      else reply.array(tree.items.length);
      for (const item of tree.items) writeReplyTree(reply, item);
  }
}
