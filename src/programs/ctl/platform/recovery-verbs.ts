/**
 * The verbs that make up for the loss of the admin's directory.
 */
import type { AdoptionDescription } from '../../../platform/admin';
import { api } from '../../../platform/api';
import { formatMemory } from '../../../base';
import { textOf } from '../present';
import { listing, type PlatformVerb } from './verb';

export const RECOVERY_VERBS: readonly PlatformVerb[] = [
  {
    name: 'clusters orphans',
    description: 'clusters that run on the hosts, and that this admin does not manage',
    run: (context) =>
      listing(context, api('GET /orphans'), ({ business, hosts, name, nodes }) => ({
        name,
        business,
        'unmanaged nodes': nodes.length,
        hosts,
      })),
  },
  {
    name: 'clusters adopt',
    syntax: '<cluster>',
    description: 'take over a running cluster of a lost admin, without restarting it',
    options: [
      ['--force', 'adopt it despite the objections that --dry-run shows'],
      ['--dry-run', 'only show what was found'],
      ['--yes', 'do not ask'],
    ],
    async run(context, [cluster], options) {
      const force = options.force === true;
      const found = await context.call('GET /orphans/{cluster}', { cluster });
      if (options.dryRun === true) return context.show(found, adoptionText(found));
      context.say(`${adoptionText(found)}\n`);
      await context.confirm(options, { question: 'Adopt it?', yesDoes: 'adopts it', declined: 'nothing was changed' });
      context.show(await context.call('POST /orphans/{cluster}/adopt', { cluster, force }), `${cluster} is adopted`);
    },
  },
  {
    name: 'state list',
    description: "the backups of the admin's own state at the destination, newest first",
    run: (context) =>
      listing(context, api('GET /state-backups'), ({ createdAtMs, id, isOwn }) => ({
        id,
        made: new Date(createdAtMs).toISOString(),
        by: isOwn ? 'this admin' : 'another admin',
      })),
  },
  {
    name: 'state save',
    description: 'back the state up now, and print the id; this also follows each backup of a cluster',
    async run(context) {
      const backup = await context.call('POST /state-backups');
      context.show(backup, backup.id);
    },
  },
  {
    name: 'state restore',
    syntax: '<backup>',
    description: 'give a new admin the accounts, hosts and audit log of a lost one, and adopt its clusters',
    async run(context, [id]) {
      const answer = await context.call('POST /state-backups/{id}/restore', { id });
      context.show(
        answer,
        `restored; clusters that are adopted when their hosts poll: ${answer.clusters.join(', ') || 'none'}`,
      );
    },
  },
];

function adoptionText({ nodes, objections, spec, warnings }: AdoptionDescription): string {
  const rows = nodes.map(({ address, group, host, id, port }) => ({
    node: id,
    group: group || null,
    host,
    address: `${address}:${port}`,
  }));
  const notes = [...warnings.map((each) => `Warning: ${each}`), ...objections.map((each) => `Objection: ${each}`)];
  const title = `${spec.name}: ${spec.groups} × ${formatMemory(spec.maxmemory)}, business ${spec.business}`;
  return [title, textOf(rows), notes.join('\n')].join('\n\n').trimEnd();
}
