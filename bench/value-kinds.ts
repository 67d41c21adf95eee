/** Values of the kinds that applications cache, made from a seed. Their words are the prose of this repository's manual. */
import { readdirSync, readFileSync } from 'node:fs';
import { Random } from '../src/base';

const random = new Random(1);
const pick = <T>(choices: readonly T[]): T => choices[random.below(choices.length)];
const some = <T>(min: number, max: number, make: () => T): T[] =>
  Array.from({ length: min + random.below(max - min + 1) }, make);
const noise = (min: number, max = min): Buffer => Buffer.from(some(min, max, () => random.below(256)));
const timeMs = (): number => 1_790_000_000_000 + 7 * random.below(2 ** 30);
const uuid = (): string =>
  noise(16)
    .toString('hex')
    .replace(/^(.{8})(.{4}).(.{3}).(.{3})/, '$1-$2-4$3-a$4-');

let words: string[] = [];
const followers = new Map<string, string[]>();

/** Each word is one that follows the last in the manual, so whole sentences hardly ever repeat. */
function prose(min: number, max: number): string {
  if (words.length === 0) {
    const pages = readdirSync('docs', { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.md'));
    words = pages
      .sort()
      .flatMap((name) => readFileSync(`docs/${name}`, 'utf8').match(/(?<= )[A-Za-z]+[,.]?(?= )/g) ?? []);
    for (const word of words) followers.set(word, []);
    words.forEach((word, i) => followers.get(words.at(i - 1)!)!.push(word));
  }
  let word = pick(words);
  return some(min, max, () => (word = pick(followers.get(word)!))).join(' ');
}

const session = () => ({
  userId: random.below(5_000_000),
  csrf: noise(18).toString('base64url'),
  expires: new Date(timeMs()).toISOString(),
  locale: pick(['en-US', 'en-GB', 'de-DE', 'pt-BR', 'ja-JP']),
  roles: some(0, 3, () => pick(['member', 'editor', 'billing', 'support'])),
  ...(random.below(2) === 0 && { ip: noise(4).join('.'), returnTo: `/orders/${uuid()}`, remember: true }),
});

const order = () => ({
  id: uuid(),
  customer: { id: uuid(), name: prose(2, 2), verified: random.below(4) > 0 },
  status: pick(['open', 'paid', 'shipped', 'delivered', 'refunded']),
  createdAt: new Date(timeMs()).toISOString(),
  updatedAt: timeMs(),
  items: some(1, 6, () => ({
    sku: `SKU-${random.below(100_000)}`,
    title: prose(2, 5),
    quantity: 1 + random.below(3),
    price: { amount: random.below(20_000) / 100, currency: pick(['EUR', 'USD']) },
  })),
});

const card = (): string =>
  `<li class="card card--${pick(['wide', 'narrow'])}"><a href="/articles/${random.below(1e6)}" rel="bookmark">` +
  `<img src="/images/${noise(6).toString('hex')}.webp" loading="lazy" alt=""><h3>${prose(3, 7)}</h3></a>` +
  `<p class="card__summary">${prose(8, 30)}</p><span class="card__votes">${random.below(900)} votes</span></li>\n`;

/** Moves the Latin letters into the Cyrillic block, where each takes two bytes. */
const widened = (text: string): string =>
  text.replace(/[a-z]/g, (letter) => String.fromCharCode(letter.charCodeAt(0) + 0x3cf));

/** MessagePack, for the small maps, arrays and strings of an order. */
function pack(value: unknown): Buffer {
  const after = (head: number[], items: unknown[]): Buffer => Buffer.concat([Buffer.from(head), ...items.map(pack)]);
  if (typeof value === 'boolean') return Buffer.of(value ? 0xc3 : 0xc2);
  if (typeof value === 'number')
    return value === (value & 127)
      ? Buffer.of(value)
      : Buffer.of(0xcb, ...Buffer.from(Float64Array.of(value).buffer).reverse());
  if (typeof value === 'string')
    return Buffer.of(...(value.length < 32 ? [0xa0 + value.length] : [0xd9, value.length]), ...Buffer.from(value));
  if (Array.isArray(value)) return after([0x90 + value.length], value);
  const members = Object.entries(value as object);
  return after([0x80 + members.length], members.flat());
}

const SINGLE_KINDS = {
  sessions: () => JSON.stringify(session()),
  'API answers': () => JSON.stringify(order()),
  MessagePack: () => pack(order()),
  HTML: () => `<ul class="cards">\n${some(2, 12, card).join('')}</ul>`,
  prose: () => prose(40, 400),
  'prose of two-byte letters': () => widened(prose(40, 200)),
  base64: () => noise(100, 1000).toString('base64'),
};

export const VALUE_KINDS: Record<string, () => string | Buffer> = {
  ...SINGLE_KINDS,
  'all of these, mixed': () => pick(Object.values(SINGLE_KINDS))(),
  'JSON of about 20 KB': () => JSON.stringify(some(20, 38, order)),
  'random bytes': () => noise(100, 1000),
};
