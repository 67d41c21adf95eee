import { isIP } from 'node:net';
import { addressOf } from './connection';

/**
 * Returns the host at which others reach a node, given the local address of a connection that it has made. A node that is
 * bound to particular addresses may not listen on the one from which it connects.
 */
export function reachableHost(localAddress: string, bind: readonly string[]): string {
  const { host } = addressOf(localAddress);
  const bound = bind.map((each) => each.replace(/^-/, ''));
  if (bound.some((each) => [host, '*', '0.0.0.0', '::', '::*'].includes(each))) return host;
  return bound.find((each) => isIP(each) !== 0 && !['127.0.0.1', '::1'].includes(each)) ?? host;
}
