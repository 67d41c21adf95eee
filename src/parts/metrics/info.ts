/**
 * INFO: selects the requested sections and formats them as text. The nodes provide the fields.
 *
 * A section is a line with its title, then one line per field, each ended by CR LF; an empty line
 * separates sections. `default` selects the sections of an INFO without arguments, `all` and
 * `everything` select all. Unknown words are ignored.
 *
 * Each call asks for all values, but formats only those that have changed, which are few.
 */

/** A cluster has an estimate of its hit ratio if the masters that have one serve this share of all reads. */
export const ESTIMATED_READS_MIN = 0.98;

/** Fields in the order of their output. */
export type Fields = Record<string, string | number>;

export interface Section<Node> {
  readonly title: string;
  /** Whether an INFO without arguments leaves this section out. */
  readonly onlyOnRequest?: true;
  readonly fields: (node: Node) => Fields;
  /** The same fields in several objects; see `sectionInParts`. */
  readonly parts?: (node: Node) => readonly Fields[];
}

/** Makes a long section. In one object literal, each field after a spread takes about 1 µs (measured, Node 20). */
export function sectionInParts<Node>(title: string, parts: (node: Node) => readonly Fields[]): Section<Node> {
  return { title, parts, fields: (node) => Object.assign({}, ...parts(node)) as Fields };
}

/** Sections by the word that selects them, in the order of their output. */
export type Sections<Node> = Readonly<Record<string, Section<Node>>>;

/** The text of INFO for a client's words, in upper or lower case; without words, the default sections. */
export function infoText<Node>(sections: Sections<Node>, node: Node, words: Iterable<string>): string {
  return selectedSections(sections, words)
    .map((name) => sectionText(sections[name], node))
    .join('\r\n');
}

const GROUP_WORDS = ['all', 'everything', 'default'];

/** The names of the sections that a client's words select. */
export function selectedSections<Node>(sections: Sections<Node>, words: Iterable<string>): string[] {
  const wanted = new Set<string | null>();
  for (const word of words) {
    const name = word.toLowerCase();
    wanted.add(Object.hasOwn(sections, name) || GROUP_WORDS.includes(name) ? name : null);
  }
  const isAll = wanted.has('all') || wanted.has('everything');
  const isDefault = wanted.size === 0 || wanted.has('default');
  return Object.keys(sections).filter(
    (name) => isAll || wanted.has(name) || (isDefault && !sections[name].onlyOnRequest),
  );
}

/** The last text of a section, and the fields that it was made of. */
class SectionText {
  private readonly names: string[] = [];
  private readonly values: (string | number)[] = [];
  /** By field: its index in `pieces`, or STEADY if it has never changed. Steady neighbours share one piece. */
  private readonly places: number[] = [];
  private pieces: string[] = [];
  private text: string | null = null;

  update(title: string, parts: readonly Fields[]): string {
    const { names, pieces, places, values } = this;
    let count = 0;
    let isArranged = pieces.length > 0;
    for (const part of parts) {
      for (const name in part) {
        const value = part[name];
        if (count === names.length || names[count] !== name) {
          [names[count], values[count], places[count], isArranged] = [name, value, STEADY, false];
        } else if (values[count] !== value) {
          values[count] = value;
          this.text = null;
          if (places[count] === STEADY) [places[count], isArranged] = [0, false];
          else pieces[places[count]] = `${value}`;
        }
        count++;
      }
    }
    if (!isArranged || count < names.length) this.arrange(title, count);
    return (this.text ??= this.pieces.join(''));
  }

  private arrange(title: string, count: number): void {
    const { names, places, values } = this;
    names.length = values.length = places.length = count;
    this.text = null;
    this.pieces = [];
    let steady = [`# ${title}\r\n`];
    for (const [i, name] of names.entries()) {
      steady.push(name, ':');
      if (places[i] === STEADY) {
        steady.push(`${values[i]}\r\n`);
      } else {
        places[i] = this.pieces.push(steady.join(''), `${values[i]}`) - 1;
        steady = ['\r\n'];
      }
    }
    this.pieces.push(steady.join(''));
  }
}

const STEADY = -1;
const lastTexts = new WeakMap<object, SectionText>();

export function sectionText<Node>(section: Section<Node>, node: Node): string {
  let text = lastTexts.get(section);
  if (text === undefined) {
    text = new SectionText();
    lastTexts.set(section, text);
  }
  return text.update(section.title, section.parts?.(node) ?? [section.fields(node)]);
}

/** The decimal point and two digits. */
const HUNDREDTHS = Array.from({ length: 100 }, (_, i) => (i < 10 ? `.0${i}` : `.${i}`));

/** The same as `toFixed`, which is slow, and is needed only where the rounding is in doubt. */
export function fixed(value: number, digits = 2): string {
  const hundredths = Math.round(value * 100);
  const isPlain = digits === 2 && value >= 0 && value < 1e7 && Math.abs(value * 100 - hundredths) < 0.499;
  return isPlain ? `${(hundredths / 100) | 0}${HUNDREDTHS[(hundredths | 0) % 100]}` : value.toFixed(digits);
}

/** Formats bytes for people, as Redis does: "512B", "1.50K", "2.00G". */
export function human(bytes: number): string {
  let amount = bytes;
  for (const unit of ['B', 'K', 'M', 'G', 'T']) {
    if (amount < 1024) return unit === 'B' ? `${amount}B` : `${fixed(amount)}${unit}`;
    amount /= 1024;
  }
  return `${fixed(amount)}P`;
}
