/**
 * The fields `tls` and `tls-names` of a spec, and what a plan does for them.
 */
import { isIPv4 } from 'node:net';
import * as v from 'valibot';
import { Problem } from '../../../operations';
import { dnsHostOf, type ClusterSpec, type NodeRecord } from '../clusters/records';
import type { Step } from '../plans/plan';

const NAMES_MAX = 32;
const NAME_CHARACTERS_MAX = 253;
const LABEL = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;

/** A list, or text with commas. The word `none` is the empty list, because an empty field of a form keeps its value. */
export const TLS_NAMES = v.pipe(
  v.union([v.string(), v.array(v.string())], 'must be a list of names'),
  v.transform((given) =>
    String(given)
      .toLowerCase()
      .split(/[\s,]+/),
  ),
  v.transform((words) => [...new Set(words)].filter((word) => word !== '' && word !== 'none')),
  v.maxLength(NAMES_MAX, `must have at most ${NAMES_MAX} names`),
  v.everyItem(isHostName, 'must be DNS names or IPv4 addresses without a port, such as cache.example.com'),
);

function isHostName(name: string): boolean {
  if (/^[\d.]+$/.test(name)) return isIPv4(name);
  const labels = name.replace(/^\*\.(?=.+\.)/, '').split('.');
  return name.length <= NAME_CHARACTERS_MAX && labels.every((label) => LABEL.test(label));
}

/** A spec without TLS has neither field, like one of an earlier version. @throws Problem invalid */
export function withTlsFields(spec: ClusterSpec, given: Partial<ClusterSpec>): ClusterSpec {
  const { tls, 'tls-names': _names, ...plain } = spec;
  if (tls === true) return spec;
  if (given['tls-names']?.length) throw new Problem('invalid', 'tls-names: needs tls: yes');
  return plain;
}

/** A node has one port, which the view names. So during a switch, nodes could not reach each other. @throws Problem */
export function requireSameTls(before: ClusterSpec, { tls = false }: ClusterSpec): void {
  if ((before.tls ?? false) === tls) return;
  throw new Problem('refused', "'tls' of a cluster cannot be changed", { hints: switchingHints(tls) });
}

export function switchingHints(tls: boolean): string[] {
  const option = `--tls ${tls ? 'yes' : 'no'}`;
  return [
    `use \`clusters create\` with ${option}, and \`import\` from the URL of this cluster while it serves`,
    `or use \`clusters backups restore\` with ${option}, which lacks the writes since the backup`,
  ];
}

/** The names that the operator wants in the certificate. */
export function givenNamesOf(spec: ClusterSpec): string[] {
  return spec.tls === true ? [dnsHostOf(spec) ?? [], spec['tls-names'] ?? []].flat() : [];
}

/** The warnings of a plan that takes names out of the certificate. */
export function droppedNames(before: ClusterSpec, spec: ClusterSpec): string[] {
  return givenNamesOf(before)
    .filter((name) => !givenNamesOf(spec).includes(name))
    .map((name) => `clients that connect to ${name} will refuse the certificate, unless tls-names has that name`);
}

/** Clients check the address of a new load balancer against the certificate of the proxies that run already. */
export function certifying(before: ClusterSpec, spec: ClusterSpec, added: readonly Pick<NodeRecord, 'kind'>[]): Step[] {
  const hasOtherNames = String(givenNamesOf(before)) !== String(givenNamesOf(spec));
  const isNeeded = spec.tls === true && (hasOtherNames || added.some(({ kind }) => kind === 'balancer'));
  return isNeeded ? [{ does: 'certify', text: 'give the proxies a certificate for the new addresses and names' }] : [];
}
