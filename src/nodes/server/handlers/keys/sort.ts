/**
 * SORT and SORT_RO: sort the elements of a list, set or sorted set, by themselves or by values under other keys.
 *
 * There are four steps: parse the options, copy the elements, weigh and sort them, and reply or store the selected
 * ones. If BY has a pattern without a star, nothing is sorted. Then only the elements within LIMIT are copied, in
 * the order of the list or sorted set, or in reverse order. A set that is stored is sorted anyway, so that replicas
 * store the same list.
 *
 * Numbers are parsed like C's `strtod`: leading blanks are allowed, hexadecimal numbers and infinities are valid,
 * and an empty text is 0. A missing weight is 0, or comes before all texts. Texts are compared byte by byte, as in
 * the locale "C".
 */
import { Bytes, EMPTY_BUFFER, parseDouble } from '../../../../base';
import { propagateDeletion, WRONG_TYPE, type Call, type Handler } from '../../../../parts/call';
import { SYNTAX_ERROR, type generic, type Handlers } from '../../../../commands';
import { fixedWord, TYPE_LIST, TYPE_SET, TYPE_SORTED_SET } from '../../../../storage';
import { List, SortedSet, type MemberSet } from '../../../../values';
import { SortOrder } from './sort-order';
import { GetPatterns, SortPattern } from './sort-pattern';
import { prefixWeight, Texts, WEIGHT_IF_MISSING } from './sort-texts';

const NOT_A_SCORE = "ERR One or more scores can't be converted into double";

export const sortHandlers = {
  SORT: (call) => sort(call, true),
  SORT_RO: (call) => sort(call, false),
} satisfies Partial<Handlers<typeof generic, Handler>>;

type Sortable = List | MemberSet | SortedSet;

interface Options {
  /** The pattern of the weights; null if elements are sorted by themselves. */
  by: SortPattern | null;
  isSorted: boolean;
  isAlphabetic: boolean;
  isDescending: boolean;
  /** Number of elements to skip. */
  offset: number;
  /** Number of elements to return; all if negative. */
  limit: number;
  /** The values to return for each element. */
  readonly gets: GetPatterns;
  /** Position of the key to store to; 0 if the result is replied. */
  destination: number;
}

/** The most bytes that an element adds to a listpack besides its text, by Redis' estimate for filling nodes. */
const ELEMENT_OVERHEAD_BYTES = 8;
/** The least size of one result, in a reply or in a list. */
const RESULT_BYTES_MIN = 2;
/** Doubles nearer to 0 have lost digits; `strtod` reports them as out of range. */
const NORMAL_MIN = 2 ** -1022;

/** The most elements in one propagated RPUSH. */
const PUSHED_ELEMENTS_MAX = 1024;
const RPUSH = fixedWord('RPUSH');

const NOTHING = new Bytes();
const element = new Bytes();
const value = new Bytes();

function sort(call: Call, mayStore: boolean): void {
  const options = readOptions(call, mayStore);
  if (options === null) return;
  const source = openSource(call);
  if (source === null) return call.reply.error(WRONG_TYPE);
  if (!options.isSorted && (options.destination > 0 || call.isInScript) && source.type === TYPE_SET) {
    options.isSorted = true;
    options.isAlphabetic = true;
    options.by = null;
  }
  const { length } = source;
  const from = Math.min(Math.max(options.offset, 0), length);
  const count = options.limit < 0 ? length - from : Math.min(options.limit, length - from);
  const chosen = options.isSorted
    ? chooseSorted(call, options, copyElements(source, 0, length, false), from, count)
    : { texts: copyElements(source, from, count, options.isDescending), order: null, from: 0, count };
  if (chosen === null) call.reply.error(NOT_A_SCORE);
  else if (options.destination > 0)
    store(call, options, chosen, source.type === TYPE_SET && options.isAlphabetic && options.by !== null);
  else reply(call, options, chosen);
  // Drops the references to the copies, so that these can be garbage collected.
  element.set(EMPTY_BUFFER, 0, 0);
  value.set(EMPTY_BUFFER, 0, 0);
}

/** Parses the options; null after the error reply. */
function readOptions(call: Call, mayStore: boolean): Options | null {
  const options: Options = {
    by: null,
    isSorted: true,
    isAlphabetic: false,
    isDescending: false,
    offset: 0,
    limit: -1,
    gets: new GetPatterns(call),
    destination: 0,
  };
  // The check of the user's rules reads all arguments, so it must not be repeated for each pattern.
  let isPermitted = false;
  const permits = (option: string): boolean => (isPermitted ||= mayUsePatterns(call, option));
  for (let i = 2; i < call.argc; i++) {
    const left = call.argc - 1 - i;
    if (call.is(i, 'asc')) {
      options.isDescending = false;
    } else if (call.is(i, 'desc')) {
      options.isDescending = true;
    } else if (call.is(i, 'alpha')) {
      options.isAlphabetic = true;
    } else if (call.is(i, 'limit') && left >= 2) {
      options.offset = call.clampedInteger(++i);
      if (Number.isNaN(options.offset)) return null;
      options.limit = call.clampedInteger(++i);
      if (Number.isNaN(options.limit)) return null;
    } else if (mayStore && call.is(i, 'store') && left >= 1) {
      options.destination = ++i;
    } else if (call.is(i, 'by') && left >= 1) {
      options.by = new SortPattern(call.arg(++i));
      if (options.by.hasStar && !permits('BY')) return null;
      // One BY pattern without a star is enough to disable sorting.
      options.isSorted &&= options.by.hasStar;
    } else if (call.is(i, 'get') && left >= 1) {
      if (!call.is(i + 1, '#') && !permits('GET')) return null;
      options.gets.addArgument(++i);
    } else {
      return call.failWith(null, SYNTAX_ERROR);
    }
  }
  return options;
}

/** Opens the collection in argument 1; a missing key is an empty list. Null if its type cannot be sorted. */
function openSource(call: Call): Sortable | null {
  const record = call.lookup(1);
  const source = cursorFor(call, record === 0 ? TYPE_LIST : call.keyspace.records.type(record));
  source?.open(call.database, call.arg(1), record);
  return source;
}

function cursorFor(call: Call, type: number): Sortable | null {
  if (type === TYPE_LIST) return call.list;
  if (type === TYPE_SET) return call.set;
  return type === TYPE_SORTED_SET ? call.sortedSet : null;
}

/**
 * Copies `count` elements from an index on; there must be that many. With `backward`, the index counts from the
 * tail and the elements are copied towards the head.
 */
function copyElements(source: Sortable, from: number, count: number, backward: boolean): Texts {
  const texts = new Texts(count);
  if (count === 0) return texts;
  if (source instanceof List || source instanceof SortedSet) {
    source.seek(backward ? source.length - 1 - from : from);
    for (let left = count; left > 0; left--) {
      texts.add(source instanceof List ? source.read(element) : source.name(element));
      if (backward) source.previous();
      else source.next();
    }
  } else {
    // A set has no order, so it cannot be reversed.
    source.start();
    for (let left = from; left > 0; left--) source.next();
    while (texts.count < count && source.next()) texts.add(source.name(element));
  }
  return texts;
}

/** Sorts all elements and selects `count` of them, starting at a rank; null if a weight is not a number. */
function chooseSorted(call: Call, options: Options, texts: Texts, from: number, count: number): Chosen | null {
  const { by, isAlphabetic, isDescending } = options;
  const weights = new Float64Array(texts.count);
  // Elements with equal weights are ordered by their texts. If the weights are texts themselves, such elements keep
  // their original order.
  const weighed = isAlphabetic && by !== null ? new Texts(texts.count) : texts;
  for (let i = 0; i < weights.length; i++) {
    texts.at(i, element);
    const hasWeight = by === null || by.find(call, element, value);
    const weight = !hasWeight ? NOTHING : by === null ? element : value;
    if (isAlphabetic) {
      weights[i] = hasWeight ? prefixWeight(weight) : WEIGHT_IF_MISSING;
      if (weighed !== texts) weighed.add(weight);
    } else {
      weights[i] = readNumber(weight);
      if (Number.isNaN(weights[i])) return null;
    }
  }
  const order = new SortOrder(weighed, weights, isDescending).first(from + count);
  return { texts, order, from, count };
}

/** Parses a number; NaN if it is invalid. */
function readNumber({ buffer, start, end }: Bytes): number {
  if (start === end || buffer[start] === 0) return 0;
  let first = start;
  while (first < end && isBlank(buffer[first])) first++;
  let last = first;
  while (last < end && buffer[last] !== 0) last++;
  const number = parseDouble(value.set(buffer, first, last));
  return number !== 0 && Math.abs(number) < NORMAL_MIN ? NaN : number;
}

/** Whether C's isspace accepts the byte: a blank, or tab to carriage return. */
function isBlank(byte: number): boolean {
  return byte === 32 || (byte >= 9 && byte <= 13);
}

/** The selected elements, in order. */
interface Chosen {
  readonly texts: Texts;
  /** Indexes of the texts in sorted order; null if the texts are not sorted. */
  readonly order: Uint32Array | null;
  readonly from: number;
  readonly count: number;
}

function elementOf({ texts, order, from }: Chosen, i: number): Bytes {
  return texts.at(order === null ? from + i : order[from + i], element);
}

function reply(call: Call, { gets }: Options, chosen: Chosen): void {
  const replyStart = call.reply.out.length;
  let left = chosen.count * gets.length;
  call.reply.array(left);
  for (let i = 0; i < chosen.count; i++) {
    elementOf(chosen, i);
    for (let n = 0; n < gets.length; n++) {
      if (gets.at(n).find(call, element, value)) call.reply.bulk(value);
      else call.reply.null();
      left--;
      call.checkResultSize(call.reply.out.length - replyStart, left * RESULT_BYTES_MIN);
    }
  }
}

/**
 * Stores what would be replied as a list; missing values become empty texts. `isOrderArbitrary` means that elements
 * with equal weights have the order of a set on this node, so the resulting list itself must be propagated. So it must if
 * a pattern names keys, because a restore from the history could not tell which keys the list depends on.
 */
function store(call: Call, { by, gets, destination }: Options, chosen: Chosen, isOrderArbitrary: boolean): void {
  const stored = chosen.count * gets.length;
  const draft = call.listDraft;
  try {
    const list = draft.begin();
    const { arena } = call.keyspace;
    const usedBefore = arena.usedBytes;
    for (let i = 0; i < chosen.count; i++) {
      elementOf(chosen, i);
      for (let n = 0; n < gets.length; n++) {
        const text = gets.at(n).find(call, element, value) ? value : NOTHING;
        list.expect(text.length + ELEMENT_OVERHEAD_BYTES, 1);
        list.pushTail(text);
        // The new list counts twice, because it is also a part of the stored data that the check allows for.
        call.checkResultSize(2 * (arena.usedBytes - usedBefore), (stored - list.length) * RESULT_BYTES_MIN);
      }
    }
    if (stored > 0) {
      if ((isOrderArbitrary || by?.hasStar === true || gets.nameKeys) && call.isPropagating)
        propagateList(call, destination, list);
      call.replacing(destination, TYPE_LIST);
      draft.moveTo(call.database, call.arg(destination));
      call.changed(stored, 'sortstore', destination);
    } else if (call.database.delete(call.arg(destination))) {
      call.changed(1, 'del', destination);
    }
  } finally {
    draft.discard();
  }
  call.reply.integer(stored);
}

/** Propagates the contents of the list under the key in argument `keyAt`. */
function propagateList(call: Call, keyAt: number, list: List): void {
  propagateDeletion(call, keyAt);
  const { length } = list;
  list.seek(0);
  for (let i = 0; i < length; i++) {
    if (i % PUSHED_ELEMENTS_MAX === 0) {
      call
        .propagate(2 + Math.min(PUSHED_ELEMENTS_MAX, length - i))
        .fixed(RPUSH)
        .word(call.arg(keyAt));
    }
    call.node.journal.word(list.read(value));
    list.next();
  }
}

/** A pattern can name any key. False after the error reply. */
function mayUsePatterns({ mayReadAllKeys, reply }: Call, option: string): boolean {
  if (mayReadAllKeys) return true;
  reply.error(`ERR ${option} option of SORT denied due to insufficient ACL permissions.`);
  return false;
}
