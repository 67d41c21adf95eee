/**
 * Learner: finds the kinds of value in one database, and keeps an open dictionary for each.
 *
 * A kind is recognised by its content, so the names of keys do not matter: a value gets the dictionary that has most of a few
 * probes of its bytes. A value that resembles none is a *stranger*, and its beginning is remembered. A stranger that
 * resembles earlier ones founds a dictionary. The others, such as base64, share a *general* one, which has only a
 * vocabulary. Random bytes get none.
 *
 * A dictionary takes the values that it has served badly as samples, which grow with the square root of the data that it
 * holds. If its vocabulary is outdated, the data have changed: it is closed, and the next values found another.
 */
import { wordsOf, type Bytes } from '../../base';
import type { CompressedValues } from './compressed-values';
import { Dictionary, SAMPLE_BYTES_MAX } from './dictionary';
import { Vocabulary } from './vocabulary';

const PROBES = 16;
/** With so many probes found, a value belongs to a dictionary: for certain, and probably. */
const CERTAIN_SCORE = 12;
const KNOWN_SCORE = 6;
/** A founder must resemble the strangers by so many more probes than any dictionary. A further one needs twice that. */
const FOUNDING_LEAD = 4;
/** So many bytes of strangers must pass before a dictionary is founded, and as many more for each one that is open. */
const FOUNDING_BYTES = 4096;
const KINDS_MAX = 64;
/** A dictionary is closed if it has not been chosen for so many bytes of values. */
const IDLE_BYTES = 64 * 1024 * 1024;
const LEARNED_BYTES_MAX = 4096;
/** The square of a dictionary's length is at most this multiple of what it holds. So it is full at 1 MiB. */
const GROWTH = 1024;
/** A vocabulary takes about 150 KiB, so a kind gets one only when its values have taken nearly as much. */
const VOCABULARY_AFTER_BYTES = 128 * 1024;
/** The probes of random bytes have about 100 different ones, and those of base64 at most 65. */
const NOISE_VARIETY = 72;

/** Two words for each probe of the current value. */
const probes = new Int32Array(2 * PROBES);
const probeBytes = new Uint8Array(probes.buffer);
const isInProbes = new Uint8Array(256);

class Kind {
  plainBytes = 0;
  storedBytes = 0;
  /** The memory of the dictionary when it was last added to `grownBytes`. */
  countedBytes = 0;
  chosenAt = 0;

  constructor(readonly dictionary: Dictionary) {}
}

export class Learner {
  /** Is set when a dictionary is founded, because values that were tried before may shrink now. */
  hasFounded = false;
  /** The memory that learning has taken since the caller has cleared this. */
  grownBytes = 0;
  /** A kind that is chosen moves forward, so that frequent ones are probed first. */
  private kinds: Kind[] = [];
  private chosen: Kind | null = null;
  private general: Kind | null = null;
  /** The values that have got no dictionary since the last one was founded. */
  private homelessBytes = 0;
  private strangers = new Dictionary();
  private strangeBytes = 0;
  private hasMetStranger = false;
  private seenBytes = 0;

  constructor(private readonly values: CompressedValues) {}

  /** The memory besides that of the dictionaries. */
  get memoryBytes(): number {
    return this.strangers.memoryBytes;
  }

  /** Whether values like the last one may shrink after more training, even if that one has not. */
  get mayImprove(): boolean {
    return this.chosen?.dictionary.vocabulary.isTrained !== true;
  }

  /** The value must have at least eight bytes. Returns null if it looks like random bytes. */
  choose(value: Bytes): Dictionary | null {
    const { kinds } = this;
    takeProbes(value);
    this.seenBytes += value.length;
    let best = 0;
    let bestScore = 0;
    for (let i = 0; i < kinds.length && bestScore < CERTAIN_SCORE; i++) {
      const score = scoreOf(kinds[i].dictionary, bestScore);
      if (score <= bestScore) continue;
      best = i;
      bestScore = score;
    }
    this.chosen = bestScore > 0 ? kinds[best] : null;
    if (best > 0) {
      kinds[best] = kinds[best - 1];
      kinds[best - 1] = this.chosen!;
    }
    if (bestScore < KNOWN_SCORE) this.meetStranger(value, bestScore);
    if (this.chosen === null && varietyOfProbes() > NOISE_VARIETY) return null;
    this.chosen ??= this.generalFor(value);
    if (this.chosen === null) return this.values.empty;
    this.chosen.chosenAt = this.seenBytes;
    return this.chosen.dictionary;
  }

  /** Takes the length that the value has got with the dictionary that was chosen last. */
  judge(value: Bytes, storedBytes: number): void {
    const kind = this.chosen;
    if (kind === null) return;
    const { dictionary } = kind;
    const isBad = storedBytes * kind.plainBytes >= value.length * kind.storedBytes;
    const mayGrow =
      kind !== this.general && !dictionary.isFull && dictionary.length ** 2 < GROWTH * dictionary.heldBytes;
    if (isBad && mayGrow) dictionary.learn(value, LEARNED_BYTES_MAX);
    kind.plainBytes += value.length;
    kind.storedBytes += storedBytes;
    if (kind.storedBytes >= VOCABULARY_AFTER_BYTES && dictionary.vocabulary === Vocabulary.BYTES)
      dictionary.vocabulary = new Vocabulary();
    this.grownBytes += dictionary.memoryBytes - kind.countedBytes;
    kind.countedBytes = dictionary.memoryBytes;
    if (dictionary.vocabulary.isOutdated) this.close((each) => each === kind);
  }

  closeUnused(): void {
    // A few strangers stay, so that values that arrive slowly found a dictionary too.
    if (!this.hasMetStranger && this.strangers.length > 3 * LEARNED_BYTES_MAX) this.strangers = new Dictionary();
    this.hasMetStranger = false;
    this.close((kind) => {
      const { heldBytes, vocabulary } = kind.dictionary;
      // The general dictionary can hold nothing before its first code.
      const isEmpty = heldBytes === 0 && (kind !== this.general || vocabulary.isTrained);
      return isEmpty || this.seenBytes - kind.chosenAt > IDLE_BYTES;
    });
  }

  closeAll(): void {
    this.close(() => true);
  }

  private close(isOver: (kind: Kind) => boolean): void {
    for (const kind of this.kinds) if (isOver(kind)) kind.dictionary.close();
    this.kinds = this.kinds.filter(({ dictionary }) => !dictionary.isClosed);
    if (this.general?.dictionary.isClosed === true) this.general = null;
  }

  private generalFor(value: Bytes): Kind | null {
    if (this.general !== null) return this.general;
    this.homelessBytes += value.length;
    if (this.homelessBytes >= VOCABULARY_AFTER_BYTES) this.general = this.found();
    if (this.general !== null) this.general.dictionary.vocabulary = new Vocabulary();
    return this.general;
  }

  /** Returns null if the node has too many dictionaries. */
  private found(): Kind | null {
    const dictionary = this.values.addDictionary();
    if (dictionary === null) return null;
    const kind = new Kind(dictionary);
    this.kinds.push(kind);
    this.strangeBytes = this.homelessBytes = 0;
    this.hasFounded = true;
    return kind;
  }

  private meetStranger(value: Bytes, knownScore: number): void {
    const { kinds, strangers } = this;
    this.hasMetStranger = true;
    this.strangeBytes += value.length;
    if (this.strangeBytes < FOUNDING_BYTES * (kinds.length + 1) || kinds.length >= KINDS_MAX) return;
    const isFounder = scoreOf(strangers, 0) >= knownScore + FOUNDING_LEAD * (kinds.length === 0 ? 1 : 2);
    const kind = isFounder ? this.found() : null;
    if (kind !== null) {
      kind.dictionary.learn(value, LEARNED_BYTES_MAX);
      this.chosen = kind;
      return;
    }
    const { memoryBytes } = strangers;
    if (strangers.length + LEARNED_BYTES_MAX > SAMPLE_BYTES_MAX) strangers.clear();
    strangers.learn(value, LEARNED_BYTES_MAX);
    this.grownBytes += strangers.memoryBytes - memoryBytes;
    // Remembering a value costs more than trying to compress it, so only one stranger in eight is remembered.
    this.strangeBytes -= 8 * Math.min(value.length, LEARNED_BYTES_MAX);
  }
}

function takeProbes({ buffer, start, end }: Bytes): void {
  const words = wordsOf(buffer)!;
  const span = Math.min(end - start, LEARNED_BYTES_MAX) - 8;
  for (let i = 0; i < PROBES; i++) {
    const at = start + (((i * span) / (PROBES - 1)) | 0);
    probes[2 * i] = words.getInt32(at, true);
    probes[2 * i + 1] = words.getInt32(at + 4, true);
  }
}

function varietyOfProbes(): number {
  let variety = 0;
  isInProbes.fill(0);
  for (let i = 0; i < probeBytes.length; i++) {
    variety += 1 - isInProbes[probeBytes[i]];
    isInProbes[probeBytes[i]] = 1;
  }
  return variety;
}

/** Returns the number of probes that the dictionary has, or `floor` as soon as it cannot have more. */
function scoreOf(dictionary: Dictionary, floor: number): number {
  let score = PROBES;
  for (let i = 0; i < PROBES && score > floor; i++) if (!dictionary.has(probes[2 * i], probes[2 * i + 1])) score--;
  return score;
}
