/**
 * The short help, which must fit one screen of 30 lines and 80 columns. It lists the verbs that declare a `daily` line.
 */
import type { Heading } from './verb';

export const LOCAL_FLAGS = `  --groups 2
  --replicas 1        of each group
  --configs 3         1, 3 or 5
  --cluster-clients   clients of Redis Cluster can go straight to the data nodes
  --platform          with cache-admin and simulated hosts, for many clusters
  --port 6380         of the proxy; all other ports move with it
  --proxy-port 6380   --config-port 6390   --server-port 7001`;

const SECTIONS = {
  start: 'Start',
  look: 'Look (on a machine of the cluster; elsewhere add --servers)',
  change: 'Change',
};

export type HelpSection = keyof typeof SECTIONS;

export function shortHelp(programName: string, rows: readonly Heading[]): string {
  const lines = Object.entries(SECTIONS).flatMap(([section, title]) => [
    title,
    ...rows.flatMap(({ daily, name }) => (daily?.[0] === section ? `  ${name.padEnd(12)}${daily[1]}` : [])),
  ]);
  return `Usage: ${programName} <verb> [options]       more: <verb> --help, or help --all
${lines.join('\n')}

Without a verb, it runs a whole cluster here, and removes its data at the end:
${LOCAL_FLAGS}
`;
}
