/**
 * Generates the pages of docs/reference/library. The opening of a page is written by hand, except that the blocks after
 * a link to an example are copied from that file. All that follows the marker comes from declarations and comments.
 */
import assert from 'node:assert';
import type TypeScript from 'typescript';
import { isInternal, publicMembersOf, ts } from '../../../scripts/internal-members.mjs';
import { exampleOf } from '../examples/example';
import { code, markdownTable } from './markdown-table';
import { checker, membersOf, OWN_NAMES, type PublicName } from './public-api';

interface LibraryPage {
  readonly file: string;
  readonly entries: readonly string[];
  /** The names that are shown in full, in the order in which a new user needs them. The others get one line each. */
  readonly main: string;
}

export const LIBRARY_PAGES: readonly LibraryPage[] = [
  {
    file: 'cache.md',
    entries: ['slotcache/cache'],
    main: 'openCache SharedCacheOptions SharedCache CachePart PartOptions FetchOptions SetOptions SharedCacheStats CacheCodec openRedis OpenRedisOptions OpenedRedis keyvStore withSharedCache',
  },
  {
    file: 'nodes.md',
    entries: ['slotcache', 'slotcache/server', 'slotcache/proxy', 'slotcache/config'],
    main: `createCache CacheOptions Cache startServer RunningServer startGateway GatewayOptions Middleware Command
      keyPrefix rateLimit readThrough GatewayCommand RunningGateway TenantLimits TenantUsage connect DataNode DataNodeEvents
      ProxyNode ProxyNodeEvents ConfigNode ConfigNodeEvents ControlPlane ConfigState Client realWorld World CacheError CacheErrorCode`,
  },
  {
    file: 'testing.md',
    entries: ['slotcache/testing', 'slotcache/testing/ioredis'],
    main: `startServer ServerOptions TestServer startCluster ClusterOptions TestCluster NodeName ClusterNode Fault Data
      DataValue expiring sortedSet serverOf`,
  },
  {
    file: 'resp.md',
    entries: ['slotcache/resp'],
    main: 'encodeCommand CommandParser ReplyWriter ReplyParser decodeReply encodeReply Reply DecodeOptions ProtocolLimits replyEnd',
  },
  {
    file: 'slots.md',
    entries: ['slotcache/slots'],
    main: 'slotOf slotOfBytes SlotRouter ClusterView Group Member MemberParts spread planRebalance Move',
  },
  {
    file: 'raft.md',
    entries: ['slotcache/raft'],
    main: `startRaft RaftServiceOptions Machine RaftService
      RaftNode RaftNodeOptions RaftPorts Outcome StateMachine Entry DiskLog DiskLogOptions Transport encodeMessage
      decodeMessage membershipOf Membership MembershipStep LogStorage`,
  },
  {
    file: 'failover.md',
    entries: ['slotcache/failover'],
    main: `Detector DetectorRules LeaseTable chooseReplica Candidate ChoiceRules FailoverMachine FailoverPlan
      FailoverInput FailoverWork MemberStatus MemberReport`,
  },
  {
    file: 'storage.md',
    entries: ['slotcache/storage'],
    main: `Keyspace KeyspaceOptions Database Records Strings Collection Hash List MemberSet SortedSet forEachKey ExpiryCycle
      SnapshotFile SnapshotOptions RdbLoader RdbLoaderOptions`,
  },
  {
    file: 'service.md',
    entries: ['slotcache/net', 'slotcache/commands', 'slotcache/base'],
    main: `listen Address Listener Connection ConnectionHandler MemoryEnd useTransport CommandTable CommandSpec Bytes Output
      Settings Clock Timers Log`,
  },
  { file: 'lua.md', entries: ['slotcache/lua'], main: 'Sandbox SandboxOptions SandboxScript' },
  { file: 'replication.md', entries: ['slotcache/replication'], main: 'SlotFeed SlotFeedSink SlotFeedPhase SlotSweep' },
  {
    file: 'platform.md',
    entries: ['slotcache/admin', 'slotcache/agent', 'slotcache/mirror'],
    main: 'AdminNode AgentNode Programs MirrorNode',
  },
];

/** Of these large classes, users need a few members. The others are only named. */
const MAIN_MEMBERS: Readonly<Record<string, string | undefined>> = {
  Client: 'connect command pipeline close',
  ClusterNode: 'name host port url isRunning node',
  ClusterView: `empty parse toJSON version groups group slotOf ownerOf slotsOf ranges withGroup withoutGroup withMember
    withoutMember withMaster withSlots withRanges`,
  DiskLog: 'load',
  Output: 'length bytes flush take clear',
  Keyspace: 'setTime database records flush flushAll reclaim trim',
  Database: 'size find peek delete setExpiry',
  Records: 'key type value expiry',
  Strings: 'set append',
  Collection: 'open exists length removeKey',
  Hash: 'get has set delete setExpiry start next name value',
  List: 'expect pushHead pushTail seek next read remove repack',
  MemberSet: 'add has delete start next name',
  SortedSet: 'add scoreOf rankOf delete seek start next name score',
};

const MARKER =
  '<!-- `npm run generate` copies the examples above, and writes all below from the comments of the source. -->';
const EXAMPLE = /(?<=\/examples\/([\w.-]+)\):\n\n)```js\n.*?```text\n.*?```/gs;

export function currentPage(page: LibraryPage, committed: string): string {
  const opening = committed.split(MARKER)[0].replace(EXAMPLE, (_, file: string) => {
    const { program, output } = exampleOf(file);
    return `${block('js', program)}\n\n${block('text', output)}`;
  });
  const names = page.entries
    .flatMap((entry) => OWN_NAMES.filter((each) => each.entry === entry))
    .filter(({ name, symbol }, i, all) => all.findIndex((each) => each.symbol === symbol && each.name === name) === i);
  const main = pick(page.main, names);
  const others = names.filter((each) => !main.includes(each));
  return `${paragraphs(
    opening + MARKER,
    '## Main names',
    main.map(({ name }) => `[${name}](#${name.toLowerCase()})`).join(' · '),
    ...main.map((each) => sectionOf(each, main)),
    ...page.entries.map((entry) => summaryOf(entry, others)),
  )}\n`;
}

function pick<Named extends { name: string }>(words: string, all: readonly Named[]): Named[] {
  return words
    .split(/\s+/)
    .map((name) => all.find((each) => each.name === name) ?? assert.fail(`${name} is not public`));
}

function sectionOf({ entry, name, symbol }: PublicName, main: readonly PublicName[]): string {
  const declaration = declarationOf(symbol);
  const head = paragraphs(`### ${name}`, entry === main[0].entry ? '' : `From ${code(entry)}.`);
  if (ts.isFunctionDeclaration(declaration))
    return paragraphs(head, block('typescript', signatureOf(name, declaration)), commentOf(symbol));
  if (ts.isTypeAliasDeclaration(declaration)) {
    const { text } = declaration.getSourceFile();
    const lines = text.slice(declaration.getStart(), text.indexOf('\n', declaration.end));
    const shown = lines.replace('export ', '').replace(/^ *\/\*\* @internal.*\*\/\n.*\n/gm, '');
    return paragraphs(head, commentOf(symbol), block('typescript', shown));
  }

  const baseOf = (member: TypeScript.Symbol) => main.find((other) => other.name !== name && owns(other.symbol, member));
  const members = membersOf(symbol);
  const own = members.filter((member) => baseOf(member) === undefined);
  const bases = new Set(members.flatMap((member) => baseOf(member)?.name ?? []));
  const listed = publicMembersOf(declaration)?.filter((each) => each !== 'constructor');
  const chosen = MAIN_MEMBERS[name] ?? listed?.join(' ');
  const shown = chosen === undefined ? own : pick(chosen, own);
  return paragraphs(
    head,
    commentOf(symbol),
    [...constructorsOf(name, symbol), ...shown.map((each) => item(memberText(each), commentOf(each)))].join('\n'),
    listOf('It also has the members of', [...bases]),
    listOf('Other members:', namesExcept(own, shown)),
  );
}

function summaryOf(entry: string, others: readonly PublicName[]): string {
  const names = others.filter((each) => each.entry === entry).sort((a, b) => a.name.localeCompare(b.name, 'en'));
  if (names.length === 0) return '';
  const rows = names.map(({ name, symbol }) => ({
    name,
    summary: oneLine(commentOf(symbol)).split(/(?<=\.) (?=[A-Z`(])|:$|: - /)[0],
  }));
  // The comment of a constant often covers its neighbours too, and would mislead alone.
  const described = rows.filter(({ name, summary }) => summary !== '' && name !== name.toUpperCase());
  return paragraphs(
    `## Other names of ${entry}`,
    described.length === 0
      ? ''
      : markdownTable(
          ['name', 'summary'],
          described.map(({ name, summary }) => [code(name), summary]),
        ),
    listOf('Also exported:', namesExcept(rows, described)),
  );
}

function constructorsOf(name: string, symbol: TypeScript.Symbol): string[] {
  if (ts.getCombinedModifierFlags(declarationOf(symbol)) & ts.ModifierFlags.Abstract) return [];
  return checker
    .getTypeOfSymbol(symbol)
    .getConstructSignatures()
    .filter((each) => !(each.declaration && (isInternal(each.declaration) || isRestricted(each.declaration))))
    .map((each) =>
      item(each.declaration ? signatureOf(`new ${name}`, each.getDeclaration()) : `new ${name}()`, textOf(each)),
    );
}

function memberText(member: TypeScript.Symbol): string {
  const declaration = declarationOf(member) as TypeScript.PropertyDeclaration | TypeScript.MethodDeclaration;
  const prefix = ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Static ? 'static ' : '';
  const name = prefix + declaration.name.getText() + (declaration.questionToken ? '?' : '');
  if (member.flags & ts.SymbolFlags.Method) return signatureOf(name, declaration as TypeScript.MethodDeclaration);
  return `${name}: ${declaration.type?.getText() ?? checker.typeToString(checker.getTypeOfSymbol(member))}`;
}

/** It uses the text of the source, because the compiler would leave out default values. */
function signatureOf(name: string, { typeParameters, parameters, type }: TypeScript.SignatureDeclaration): string {
  const generics = typeParameters ? `<${typeParameters.map((each) => each.getText()).join(', ')}>` : '';
  const list = parameters.map((each) => each.getText().replace(/^((private|protected|public|readonly) )+/, ''));
  return `${name}${generics}(${list.join(', ')})${type ? `: ${type.getText()}` : ''}`;
}

/** A name without a comment gets the first paragraph of its file, if that begins with the name and a colon. */
function commentOf(symbol: TypeScript.Symbol): string {
  const file = declarationOf(symbol).getSourceFile();
  const [, subject, first, rest] = /^\/\*\*\n \* (\w+): (.)(.*?)\n \*[\n/]/s.exec(file.text) ?? [];
  const text = textOf(symbol) || (subject === symbol.name ? first.toUpperCase() + rest.replaceAll('\n * ', '\n') : '');
  // Source files are not in the package, so remarks that point to them are left out.
  return text.replace(/\s\([^()]*\.ts\b[^()]*\)/g, '');
}

type Commented = TypeScript.Symbol | TypeScript.Signature;

function textOf(commented: Commented): string {
  const tags = [
    ...tagsOf(commented, 'param').map((text) => text.replace(/^\w+/, '`$&`:')),
    ...tagsOf(commented, 'returns').map((text) => `Returns ${text}`),
    ...tagsOf(commented, 'throws').map(
      (text) => `${text.includes('(rejects)') ? 'Rejects with' : 'Throws'} ${text.replace(' (rejects)', '')}`,
    ),
  ];
  return [
    ts.displayPartsToString(commented.getDocumentationComment(checker)),
    ...tags.map((text) => text.replace(/\.?$/, '.')),
  ]
    .join('\n')
    .replace(/\{@link (\S+?) ?\}/g, '`$1`')
    .trim();
}

function tagsOf(commented: Commented, tag: string): string[] {
  return commented.getJsDocTags().flatMap(({ name, text }) => (name === tag ? [ts.displayPartsToString(text)] : []));
}

const declarationOf = (symbol: TypeScript.Symbol) => symbol.valueDeclaration ?? symbol.declarations![0];
const owns = (owner: TypeScript.Symbol, member: TypeScript.Symbol) =>
  ts.findAncestor(declarationOf(member), (node) => node === declarationOf(owner)) !== undefined;
const isRestricted = (declaration: TypeScript.Declaration) =>
  (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier) !== 0;

const namesExcept = <Named extends { name: string }>(all: Named[], some: Named[]) =>
  all.filter((each) => !some.includes(each)).map(({ name }) => name);
const oneLine = (text: string) => text.replace(/\s+/g, ' ');
const paragraphs = (...texts: string[]) => texts.filter((text) => text !== '').join('\n\n');
const block = (language: string, text: string) => `\`\`\`${language}\n${text.trim()}\n\`\`\``;
const item = (signature: string, comment: string) =>
  `- ${code(oneLine(signature))}${comment && `<br>${oneLine(comment)}`}`;
const listOf = (label: string, names: string[]) =>
  names.length === 0 ? '' : `${label} ${names.map(code).join(', ')}.`;
