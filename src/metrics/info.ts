/**
 * INFO: selects the requested sections and formats them as text. The nodes provide the fields.
 *
 * A section is a line with its title, then one line per field, each ended by CR LF; an empty line
 * separates sections. `default` selects the sections of an INFO without arguments, `all` and
 * `everything` select all. Unknown words are ignored.
 */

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

/** The names of the sections that a client's words select. */
export function selectedSections<Node>(sections: Sections<Node>, words: Iterable<string>): string[] {
  const known = new Set([...Object.keys(sections), 'all', 'everything', 'default']);
  const wanted = new Set<string | null>();
  for (const word of words) wanted.add(known.has(word.toLowerCase()) ? word.toLowerCase() : null);
  const isAll = wanted.has('all') || wanted.has('everything');
  const isDefault = wanted.size === 0 || wanted.has('default');
  return Object.keys(sections).filter(
    (name) => isAll || wanted.has(name) || (isDefault && !sections[name].onlyOnRequest),
  );
}

function sectionText<Node>({ title, fields, parts }: Section<Node>, node: Node): string {
  let text = `# ${title}\r\n`;
  for (const part of parts?.(node) ?? [fields(node)]) for (const name in part) text += `${name}:${part[name]}\r\n`;
  return text;
}

export function fixed(value: number, digits = 2): string {
  return value.toFixed(digits);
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
