/** Kinds of data as applications store them. Each function returns the command that adds the item with a number. */
import { createHash } from 'node:crypto';
import { VALUE_KINDS } from './value-kinds';

export type Command = (string | number | Buffer)[];
export type DataKind = (item: number) => Command;

const hexOf = (seed: string, length: number): string =>
  createHash('sha256').update(seed).digest('hex').slice(0, length);
const numberOf = (seed: string, limit: number): number => parseInt(hexOf(seed, 8), 16) % limit;
const timeMsOf = (item: number): number => 1_790_000_000_000 + 37 * item + numberOf(`t${item}`, 37);

function userAgent(item: number): string {
  const version = 120 + numberOf(`v${item}`, 30);
  return [
    `Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/${version}.0.0.0 Safari/537.36`,
    `Mozilla/5.0 (Macintosh; Intel Mac OS X 10.15; rv:${version}.0) Gecko/20100101 Firefox/${version}.0`,
    `Mozilla/5.0 (iPhone; CPU iPhone OS 18_${version % 7} like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Mobile/15E148`,
  ][numberOf(`b${item}`, 3)];
}

/** A page has between 32 and 400 KB, and short ones are more frequent. */
export function page(item: number, length = 32_000 * 12.5 ** ((numberOf(`p${item}`, 1000) / 1000) ** 1.5)): string {
  let text = '<!doctype html>\n<html lang="en"><body>\n';
  while (text.length < length) text += `<section id="s${text.length}">${String(VALUE_KINDS.HTML())}</section>\n`;
  return `${text}</body></html>\n`;
}

/** @param documents real JSON, of which each is used once */
export function dataKinds(documents: readonly string[]): Record<'usual' | 'further', Record<string, DataKind>> {
  const document = (item: number): string => documents[item] ?? String(VALUE_KINDS['API answers']());
  const job = (item: number): string =>
    `{"class":"ImportJob","queue":"default","args":[${document(item)}],"retry":true,"jid":"${hexOf(`j${item}`, 24)}","created_at":${timeMsOf(item)}}`;
  const note = (item: number): string =>
    JSON.stringify({
      id: item,
      from: numberOf(`f${item}`, 1e6),
      type: ['like', 'reply', 'follow'][item % 3],
      at: timeMsOf(item),
      read: false,
    });
  const session = (item: number): Command =>
    Object.entries({
      user: numberOf(`u${item}`, 5e6),
      csrf: hexOf(`c${item}`, 24),
      seen: timeMsOf(item),
      ip: [0, 1, 2, 3].map((i) => numberOf(`${i}i${item}`, 256)).join('.'),
      agent: userAgent(item),
    }).flat();
  return {
    usual: {
      'HTML pages of 32 to 400 KB': (i) => ['SET', `page:/articles/${i}`, page(i)],
      'sessions as hashes, with a user agent': (i) => ['HSET', `session:${hexOf(`s${i}`, 32)}`, ...session(i)],
      'counters with an expiry and a long prefix': (i) => [
        'SET',
        `shop:production:rate-limit:${1e9 + i}`,
        1 + (i % 50),
        'EX',
        3600,
      ],
      'one list of JSON jobs': (i) => ['LPUSH', 'queue', job(i)],
      'lists of 20 short documents': (i) => ['LPUSH', `feed:${Math.floor(i / 20)}`, note(i)],
      'one sorted set of JSON jobs': (i) => ['ZADD', 'schedule', timeMsOf(i), job(i)],
      'one hash of JSON documents': (i) => ['HSET', 'documents', `doc:${i}`, document(i)],
      'one stream of events': (i) => ['XADD', 'events', `${timeMsOf(i)}-0`, 'type', 'imported', 'body', job(i)],
      'a leaderboard': (i) => ['ZADD', 'board', numberOf(`l${i}`, 1e6), `player:${1e6 + i}`],
    },
    further: {
      'JSON in short strings': (i) => ['SET', `doc:${i}`, document(i)],
      'strings of 1 MB': (i) => ['SET', `report:${i}`, page(i, 1e6)],
      'lists of 100 JSON jobs': (i) => ['RPUSH', `jobs:${Math.floor(i / 100)}`, job(i)],
      'streams of 30 events': (i) => ['XADD', `log:${Math.floor(i / 30)}`, `${timeMsOf(i)}-0`, 'body', job(i)],
      'hashes of 20 JSON documents': (i) => ['HSET', `cart:${Math.floor(i / 20)}`, i % 20, document(i)],
      'sets of 10 JSON documents': (i) => ['SADD', `seen:${Math.floor(i / 10)}`, job(i)],
      'one set of URLs': (i) => [
        'SADD',
        'urls',
        `https://shop.example.com/catalog/items/${hexOf(`r${i}`, 12)}?utm_source=newsletter&page=${i % 40}`,
      ],
    },
  };
}
