/**
 * Hosts in a column for each zone.
 */
import type { ComponentChildren } from 'preact';
import type { HostDescription } from '../../src/platform/admin';
import { byName, distinct } from '../core/words';

/** The share of a host's memory that may be reserved or used. */
export const HOST_LIMIT = 0.9;

interface Props {
  hosts: readonly HostDescription[];
  children: (host: HostDescription) => ComponentChildren;
}

export function Zones({ children, hosts }: Props) {
  return (
    <div class="zones">
      {distinct(hosts.map(({ zone }) => zone))
        .sort(byName)
        .map((zone) => (
          <div key={zone}>
            <h3>Zone {zone}</h3>
            <ul>
              {hosts
                .filter((host) => host.zone === zone)
                .sort((a, b) => byName(a.name, b.name))
                .map((host) => (
                  <li key={host.name}>{children(host)}</li>
                ))}
            </ul>
          </div>
        ))}
    </div>
  );
}

export function nodeName({ group, kind }: { kind: string; group: number }, role = ''): string {
  if (kind === 'server') return `group ${group} ${role}`;
  return kind === 'config'
    ? `config ${role === 'leader' ? role : 'server'}`
    : kind === 'balancer'
      ? 'load balancer'
      : kind;
}
