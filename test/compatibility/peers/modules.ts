/**
 * Servers with JSON or Bloom filters, and writes of both types. A real module is used only if its path is given.
 */
import { createHash } from 'node:crypto';
import { startRedis } from '../../parts/external/servers';
import { OwnPeer, stopLater, type Peer } from '../../nodes/server/replicas';
import { oracleProgram } from '../transcripts/named-oracle';

export const say = (peer: Peer, line: string) => peer.say(...line.split(' '));
export const sayAll = (peer: Peer, lines: readonly string[]) => Promise.all(lines.map((line) => say(peer, line)));
const hashOf = (reply: unknown): string => createHash('sha1').update(JSON.stringify(reply)).digest('hex');

/** Each workload has a small key, one whose commands the mirror replays, and one that it copies in pieces. */
export const KEYS = ['{t}small', '{t}medium', '{t}large'];

export const DOCUMENTS = {
  type: 'ReJSON-RL',
  create: [1, 100, 7000].map((length, i) => {
    const rows = Array.from({ length }, (_, id) => ({ id, text: `"ü",]}${'x'.repeat(id % 300)}\\` }));
    return `JSON.SET ${KEYS[i]} $ {"n":0,"price":1.50,"log":[],"a.é":{"rows":${JSON.stringify(rows)}}}`;
  }),
  change: (key: string, i: number) => (i % 2 === 0 ? `JSON.NUMINCRBY ${key} $.n 1` : `JSON.ARRAPPEND ${key} .log ${i}`),
  /** valkey-json lacks these commands, or gets other results. */
  ownChanges: KEYS.flatMap((key) => [`JSON.MERGE ${key} $ {"merged":1}`, `JSON.DEL ${key} $.log[?@<4]`]),
  read: async (peer: Peer, key: string) => hashOf(JSON.parse(String(await peer.say('JSON.GET', key)))),
};

export const FILTERS = {
  type: 'MBbloom--',
  create: [4, 20_000, 1_000_000].map((capacity, i) => `BF.RESERVE ${KEYS[i]} 0.01 ${capacity}`),
  change: (key: string, i: number) => `BF.MADD ${key} a${i} b${i}`,
  ownChanges: KEYS.map((key) => `BF.INSERT ${key} NOCREATE ITEMS c`),
  read: async (peer: Peer, key: string) =>
    hashOf(
      await sayAll(
        peer,
        [0, 1].map((at) => `BF.SCANDUMP ${key} ${at}`),
      ),
    ),
};

export type Workload = typeof FILTERS;

export const contentsOf = ({ read }: Workload, peer: Peer) => Promise.all(KEYS.map((key) => read(peer, key)));
export const changesOf = ({ change }: Workload, i: number) => KEYS.map((key) => change(key, i));

function withModule(name: string, workload: Workload) {
  const { missing, path, settings } = oracleProgram(name);
  return {
    name,
    workload,
    isMissing: missing !== null,
    start: (): Promise<Peer> => startRedis({ program: path, settings }),
  };
}

export const REAL_MODULES = [withModule('redis-8.8 bloom', FILTERS), withModule('valkey-9.1 json', DOCUMENTS)];
export const OWN_MODULES = [FILTERS, DOCUMENTS].map((workload) => ({
  name: `slotcache ${workload.type}`,
  workload,
  isMissing: false,
  start: async (): Promise<Peer> => stopLater(await OwnPeer.start()),
}));
