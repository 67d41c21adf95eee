/**
 * Whether a machine that starts fits the others, and which record it begins with.
 *
 * A new machine writes nothing until it has met a machine of a running cluster, or all peers of a new one. If two machines
 * disagree, neither knows which is wrong. So a machine gives up only if more of the others contradict it than agree with it.
 * A machine that has a record is never stopped by a new one.
 */
import type { Card, NoCard } from './cards';
import { acceptedOf, fingerprintOf, type Keys } from './credentials';
import type { MachineRecord } from './record';
import { refuse } from './settings';
import type { Site } from './site';

export function foundingOf({ options: { groups, replicas } }: Pick<Site, 'options'>): string {
  return `--groups ${groups} --replicas ${replicas}`;
}

/** The keys with which a machine that starts asks the others. */
export function firstKeysOf({ key, record }: Site): Keys {
  if (record === null) return { used: key, other: null };
  return acceptedOf(record.keys).includes(key) ? record.keys : { used: record.keys.used, other: key };
}

/** Returns the record, or what the machine waits for. @throws CacheError BAD_SETTING if it does not fit */
export function admit(site: Site, cards: readonly Card[], missing: readonly NoCard[]): MachineRecord | string {
  return site.record === null ? admitNew(site, cards, missing) : admitKnown(site, site.record, cards);
}

function admitNew(site: Site, cards: readonly Card[], missing: readonly NoCard[]): MachineRecord | string {
  const { host, key, options } = site;
  const { peers, port } = options;
  const objectionOf = (card: Card): string | null => {
    if (String(card.peers) !== String(peers))
      return `has --peers ${String(card.peers)}; give all machines the same, also those that come later`;
    const isOtherShape = card.cluster === '' && peers.includes(host) && card.founding !== foundingOf(site);
    return isOtherShape ? `has ${card.founding}; give all machines the same` : null;
  };
  const agreeing = cards.filter((card) => objectionOf(card) === null);
  const objections = [
    ...cards.filter((card) => !agreeing.includes(card)).map((card) => `${card.host} ${objectionOf(card)}`),
    ...missing.filter(({ isForeign }) => isForeign).map((each) => `${each.host} ${each.reason}`),
  ];
  if (objections.length > agreeing.length) refuse(`the machine ${objections[0]}`);
  const own = { host, peers, port, keys: { used: key, other: null } };
  const member = agreeing.find(({ cluster }) => cluster !== '');
  if (member !== undefined) return { ...own, cluster: member.cluster, configs: member.configs };
  if (peers.includes(host) && agreeing.length === peers.length - 1)
    return { ...own, cluster: '', configs: peers.map((peer, place) => ({ host: peer, id: place + 1 })) };
  const reasons = [
    ...objections,
    ...missing.filter(({ isForeign }) => !isForeign).map((each) => `${each.host} ${each.reason}`),
  ];
  const list = reasons.map((reason) => `; ${reason}`).join('');
  return peers.includes(host)
    ? `A new cluster waits for all its peers${list}`
    : `This machine is ${host}, and waits for the cluster to form. If it is one of the peers, say so with --host${list}`;
}

function admitKnown({ key, options }: Site, record: MachineRecord, cards: readonly Card[]): MachineRecord {
  const formed = cards.filter(({ cluster }) => cluster !== '');
  const strangers = formed.filter(({ cluster }) => ![cluster, ''].includes(record.cluster));
  if (2 * strangers.length > formed.length)
    refuse(
      `'${options.dir}' belongs to the cluster ${record.cluster}, but ${strangers[0].host} is in the cluster ` +
        `${strangers[0].cluster}. To join that one, give an empty --dir`,
    );
  if (acceptedOf(record.keys).includes(key)) return record;
  const witnesses = formed.filter(({ accepts }) => accepts.includes(fingerprintOf(key)));
  if (witnesses.length === 0)
    refuse(
      `the secret in '${options['secret-file']}' is not that of the cluster in '${options.dir}'. Put the right one ` +
        'there. To change the secret, replace the file while the machines run',
    );
  // The others may have finished the change without this machine.
  const isOver = witnesses.some(({ accepts }) => !accepts.includes(fingerprintOf(record.keys.used)));
  return { ...record, keys: isOver ? { used: key, other: null } : { used: record.keys.used, other: key } };
}
