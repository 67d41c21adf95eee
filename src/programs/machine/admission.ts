/**
 * Whether a machine that starts fits the others, and which record it begins with.
 *
 * A new machine writes nothing until it has met a machine of a running cluster, or all peers of a new one. If two machines
 * disagree, neither knows which is wrong. So a machine gives up only if more of the others contradict it than agree with it.
 * A machine that has a record is never stopped by a new one. Once a cluster runs, `--peers` only says where to find it.
 */
import { isOutdatedVersion, TOO_OLD } from '../../slots';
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
  const twin = whyClone(site, cards);
  if (twin !== null) refuse(twin);
  const older = cards.filter(({ version = '' }) => isOutdatedVersion(version));
  if (2 * older.length > cards.length) refuse(`the machine ${older[0].host} ${TOO_OLD}`);
  return site.record === null ? admitNew(site, cards, missing) : admitKnown(site, site.record, cards);
}

/** Returns why this machine must not run, or null. The one that the others reach under a name is the true one. */
export function whyClone({ host, options }: Site, cards: readonly Card[]): string | null {
  const witness = cards.find(({ seesTwin }) => seesTwin === true);
  if (witness === undefined) return null;
  return (
    `${witness.host} reaches another machine under the name ${host}, so '${options.dir}' seems to be a copy of its disk. ` +
    'To add this machine to the cluster, give it an empty --dir and a --host of its own'
  );
}

function admitNew(site: Site, cards: readonly Card[], missing: readonly NoCard[]): MachineRecord | string {
  const { host, key, options } = site;
  const { peers, port } = options;
  const member = cards
    .filter(
      ({ cluster, generation }) => cluster !== '' && !cards.some(({ overruled }) => overruled.includes(generation)),
    )
    .sort((a, b) => b.generation - a.generation)
    .at(0);
  const objectionOf = (card: Card): string | null => {
    if (member !== undefined)
      return ['', member.cluster].includes(card.cluster) ? null : `is in another cluster than ${member.host}`;
    if (String(card.peers) !== String(peers)) return `has --peers ${String(card.peers)}; give all machines the same`;
    const isOtherShape = peers.includes(host) && card.founding !== foundingOf(site);
    return isOtherShape ? `has ${card.founding}; give all machines the same` : null;
  };
  const agreeing = cards.filter((card) => objectionOf(card) === null);
  const objections = [
    ...cards.filter((card) => !agreeing.includes(card)).map((card) => `${card.host} ${objectionOf(card)}`),
    ...missing.filter(({ isForeign }) => isForeign).map((each) => `${each.host} ${each.reason}`),
  ];
  if (objections.length > agreeing.length) refuse(`the machine ${objections[0]}`);
  const own = { host, peers, port, keys: { used: key, other: null } };
  if (member !== undefined) {
    const { cluster, configs, crossCertificates, generation, uses } = member;
    // While the secret changes, the daemons of the others may not accept this one, or not be trusted by it.
    if (uses.some((each) => each !== fingerprintOf(key))) return `${member.host} is changing its secret`;
    return { ...own, peers: member.peers, cluster, configs, crossCertificates, generation };
  }
  if (peers.includes(host)) checkFounders(options);
  if (peers.includes(host) && agreeing.filter((card) => peers.includes(card.host)).length === peers.length - 1)
    return {
      ...own,
      cluster: '',
      configs: peers.map((peer, place) => ({ host: peer, id: place + 1 })),
    };
  const reasons = [
    ...objections,
    ...missing.filter(({ isForeign }) => !isForeign).map((each) => `${each.host} ${each.reason}`),
  ];
  const list = reasons.map((reason) => `; ${reason}`).join('');
  return peers.includes(host)
    ? `A new cluster waits for all its peers${list}`
    : `This machine is ${host}, and finds no cluster yet. --peers must name a machine that runs. If this is one of the peers, say so with --host${list}`;
}

/** A machine that joins may name any peers, so this is checked only for a new cluster. */
function checkFounders({ peers, replicas }: Site['options']): void {
  if (peers.length === 2) refuse('--peers: two machines have no majority when one fails: name three, or any that run');
  if (replicas >= peers.length) refuse(`${replicas} replicas need ${replicas + 1} machines in --peers`);
}

function admitKnown({ key, options }: Site, record: MachineRecord, cards: readonly Card[]): MachineRecord {
  const formed = cards.filter(({ cluster }) => cluster !== '');
  const strangers = formed.filter(({ cluster }) => ![cluster, ''].includes(record.cluster));
  if (2 * strangers.length > formed.length)
    refuse(
      `'${options.dir}' belongs to the cluster ${record.cluster}, but ${strangers[0].host} is in the cluster ` +
        `${strangers[0].cluster}. To join that one, give an empty --dir`,
    );
  return { ...record, keys: keysAfterAbsence(record.keys, key, formed) };
}

/**
 * The others may have changed the secret without this machine. Otherwise it goes on with its former keys, and a new secret
 * in its file begins a rotation as usual.
 */
export function keysAfterAbsence(keys: Keys, wanted: string, cards: readonly Card[]): Keys {
  const isOver = ({ accepts, cluster }: Card): boolean =>
    cluster !== '' && accepts.includes(fingerprintOf(wanted)) && !accepts.includes(fingerprintOf(keys.used));
  return cards.some(isOver) ? { used: wanted, other: null } : keys;
}
