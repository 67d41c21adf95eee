/**
 * OwnIdentity: the identity of a config server as its settings give it, before it has contacted any other: its number,
 * its addresses, and the founders of the cluster.
 *
 * It also reads `view.json`, in which the first version of this program kept the state.
 */
import { join } from 'node:path';
import { CacheError, type Files } from '../../../base';
import { addressOf, addressText } from '../../../net';
import type { ControlIdentity } from './peer-directory';
import type { ConfigMember } from '../state/records';
import { PEER_PORT_DISTANCE, type ConfigSettings } from '../settings';
import { ConfigState } from '../state/state';

/** The identity without the incarnation, which the disk has. */
export type OwnIdentity = Omit<ControlIdentity, 'incarnation'> & {
  /** Address to listen on for peers; null if the server is alone. */
  readonly peerListener: { readonly host: string; readonly port: number } | null;
  /** Whether a cluster is founded only when all founders are empty. Otherwise a majority of them is enough. */
  readonly needsAllFounders: boolean;
};

interface Founder {
  readonly id: number;
  readonly host: string;
  readonly port: number;
}

/** @throws CacheError BAD_SETTING if the settings contradict each other */
export function ownIdentity(settings: ConfigSettings): OwnIdentity {
  const { values } = settings;
  const { port, zone } = values;
  const clientPort = port === 0 ? values['tls-port'] : port;
  const [bound = ''] = values.bind;
  const isNamed = /^[^-*].*/.test(bound) && bound !== '::*';
  const boundHost = isNamed ? bound : '127.0.0.1';
  const founders = readFounders(values.peers);
  const isByPlace = values.peers.some((peer) => !peer.includes('@'));
  const id =
    isByPlace && !values.join && settings.sourceOf('id') === 'default'
      ? placeOf(founders, values['announce-host'] || boundHost, values['peer-port'] || clientPort + PEER_PORT_DISTANCE)
      : values.id;
  const own = founders.find((founder) => founder.id === id);
  if (values['heartbeat-ms'] >= values['election-timeout-ms'])
    throw bad('heartbeat-ms must be less than election-timeout-ms');
  const isJoining = values.join;
  if (founders.length > 0 && own === undefined && !isJoining)
    throw bad(`peers does not contain this config server, ${id}`);
  const isAlone = founders.length === 0 && !isJoining;
  const derivedPort = own?.port ?? (isAlone || clientPort === 0 ? 0 : clientPort + PEER_PORT_DISTANCE);
  const peerPort = values['peer-port'] === 0 ? derivedPort : values['peer-port'];
  if (peerPort > 65535) throw bad(`peer-port must be set, because ${port} + ${PEER_PORT_DISTANCE} is not a valid port`);
  if (!isAlone && peerPort === 0) throw bad('peer-port must be set, because there is no client port to derive it from');
  const host = values['announce-host'] || own?.host || boundHost;
  const peerAddress = peerPort === 0 ? '' : addressText({ host: own?.host ?? host, port: own?.port ?? peerPort });
  const alone: ConfigMember = { id, peerAddress, address: '', zone, incarnation: '' };
  return {
    id,
    zone,
    address: clientPort === 0 ? '' : addressText({ host, port: clientPort }),
    peerAddress,
    initialConfigs: isAlone ? [alone] : founders.map((each) => ({ ...alone, ...each, peerAddress: addressText(each) })),
    isJoining,
    needsAllFounders: (isByPlace || values.groups > 0) && founders.length > 1 && !isJoining,
    peerListener: peerPort === 0 ? null : { host: isNamed ? bound : '0.0.0.0', port: peerPort },
  };
}

/** The state from `view.json`; null if there is no such file. @throws CacheError BAD_VIEW if it is damaged */
export function readViewFile(files: Files, directory: string): ConfigState | null {
  const path = join(directory, VIEW_FILE);
  if (files.size(path) === null) return null;
  const file = files.open(path);
  try {
    const bytes = Buffer.alloc(file.size);
    const length = file.read(bytes, 0, bytes.length, 0);
    return ConfigState.parse(bytes.toString('utf8', 0, length));
  } catch (cause) {
    if (!(cause instanceof CacheError)) throw cause;
    const message = `${path} is damaged (${cause.message}); restore it from a copy or move it away`;
    throw new CacheError('BAD_VIEW', message, { cause });
  } finally {
    file.close();
  }
}

/** Renames `view.json`, because its state is in the log now. */
export function retireViewFile(files: Files, directory: string): void {
  files.rename(join(directory, VIEW_FILE), join(directory, `${VIEW_FILE}.imported`));
  files.syncDirectory(directory);
}

const VIEW_FILE = 'view.json';

/** Peers without numbers are numbered by their places. */
function readFounders(peers: readonly string[]): Founder[] {
  const founders = peers.map((text, place) => {
    const split = text.indexOf('@');
    return { id: split < 0 ? place + 1 : Number(text.slice(0, split)), ...addressOf(text.slice(split + 1)) };
  });
  const unnumbered = peers.filter((peer) => !peer.includes('@'));
  if (unnumbered.length > 0 && unnumbered.length < peers.length) throw bad('either all peers have a number or none');
  if (new Set(unnumbered).size < unnumbered.length) throw bad('peers contains an address twice');
  if (new Set(founders.map(({ id }) => id)).size < founders.length) throw bad('peers contains a number twice');
  return founders;
}

/** Names are compared as text, because they may not resolve yet. The port decides between founders on one host. */
function placeOf(founders: readonly Founder[], host: string, port: number): number {
  const onHost = founders.filter((founder) => founder.host === host);
  const own = onHost.length === 1 ? onHost[0] : onHost.find((founder) => founder.port === port);
  if (own !== undefined) return own.id;
  const remedy = onHost.length === 0 ? 'announce-host to its host' : 'peer-port to its port';
  throw bad(`peers does not contain this config server, ${addressText({ host, port })}; set ${remedy} in peers`);
}

function bad(message: string): CacheError {
  return new CacheError('BAD_SETTING', message);
}
