/**
 * Error replies of the proxy for commands that it cannot route, or whose server it cannot reach. Where Redis has a
 * text for the case it is used, because clients and people search for it. Errors about commands and greetings are the
 * same for all nodes (src/commands/errors.ts).
 *
 * The first word tells the client what to do. CLUSTERDOWN: the command was not run; try again soon. UNKNOWNOUTCOME:
 * it may or may not have been run; sent exactly once per command, and never for a command that was not sent.
 * CROSSSLOT and ERR: trying again does not help.
 */
import { diagnose } from '../../net';

/** The other failures, such as a closed connection, have many causes. */
const OF_LOGIN = /PASS|NOAUTH|password|certificate|unknown ca|wrong version number/;

export const VIEW_UNKNOWN = 'CLUSTERDOWN The cluster view is not known yet';
export const SLOT_NOT_SERVED = 'CLUSTERDOWN Hash slot not served';
export const CROSS_SLOT = "CROSSSLOT Keys in request don't hash to the same slot";
export const INVALID_CURSOR = 'ERR invalid cursor';
export const BAD_PART = 'ERR a server gave a malformed answer to its part of the command';

/** @param name in capitals */
export function notSupported(name: string, reason: string): string {
  return `ERR ${name} is not supported by cache-proxy: ${reason}`;
}

/** The command was not sent. @param failure the last error of the connection; a wrong password or certificate is named */
export function unreachable(server: string, failure = ''): string {
  const { cause = '' } = diagnose(failure, { password: 'server-password', tls: 'tls-servers' }) ?? {};
  return `CLUSTERDOWN server ${server} is unreachable${OF_LOGIN.test(failure) && cause !== '' ? `: ${cause}` : ''}`;
}

/** The command was not sent. @param reason the WRONGNODE error of the server */
export function wrongNode(server: string, group: number, reason: string): string {
  return `CLUSTERDOWN the server at ${server} is not the master of group ${group} but another node: ${reason}`;
}

/** The reply to WAIT and WAITAOF, after which the connection is closed. */
export const WRITES_MAY_BE_LOST =
  'UNKNOWNOUTCOME a master was lost since this connection wrote to it; its earlier writes cannot be confirmed';

/** The command was not sent: without a lease the proxy must assume that the config servers have replaced the master. */
export const NO_LEASE = 'CLUSTERDOWN the proxy has no lease of the config servers';
/** The command was not sent: parked commands already take the bytes that `hold-bytes` allows. */
export const HELD_TOO_MUCH = 'CLUSTERDOWN too many bytes of commands wait already for servers that are not ready';

/** The command was not sent: the group did not serve within `hold-timeout`. */
export function masterChanging(group: number): string {
  return `CLUSTERDOWN a change of master is under way in group ${group}`;
}

/** The command was sent, but its reply may not pass: the keys have changed their server while the proxy had no lease. */
export function lapsedBeforeAnswer(server: string): string {
  return `UNKNOWNOUTCOME the lease of the proxy lapsed before server ${server} answered; whether the command was carried out is unknown`;
}

/** The command was sent, and its reply will never come. */
export function outcomeUnknown(server: string): string {
  return `UNKNOWNOUTCOME the connection to server ${server} was lost; whether the command was carried out is unknown`;
}

/** The command was not sent: too many replies are outstanding. */
export function serverBusy(server: string, waiting: number): string {
  return `ERR server ${server} is busy: ${waiting} commands wait for its answers; this one was not sent`;
}

/** The command was not sent. */
export function tooManyPinned(server: string): string {
  return `ERR too many clients block or watch keys at server ${server}; see the setting pinned-max`;
}

export const TOO_MANY_NEW_CLIENTS = 'ERR too many new connections; see the setting accept-rate-max';

export const SLOT_MOVING = 'CLUSTERDOWN the slot is moving to another group; the command was not sent';

/** Whether a master has run this write, and too few of its replicas have confirmed it. No server was lost then. */
export function isUnconfirmed(error: string): boolean {
  return /^(?:UNKNOWNOUTCOME|NOREPLICAS) Done here/.test(error);
}

/** For a command that some servers have run, while another has given this error. */
export function ranInPart(error: string): string {
  const reason = error.replace('Nothing was written', 'That part was not written');
  return `UNKNOWNOUTCOME only a part of the command was carried out: ${reason}`;
}
