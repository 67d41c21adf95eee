/**
 * New config servers that are asked by the nodes of another cluster recover that cluster, instead of forming a new one.
 *
 * No operator vouches that the former config servers are gone. So each member of that cluster must have asked these ones:
 * a single node with a wrong `config-servers` must not bring its cluster under a second control plane. Nothing is forced.
 */
import { shellWord } from '../../../parts/documents';
import { answerOf, type OperationsHost } from '../api/operations';
import { recover } from '../recovery/request';
import { memberIdsOf, survey } from '../recovery/survey';

/**
 * @param seeds the nodes that belong to another cluster
 * @param asking all nodes that ask to join
 * @param done gets the reason if the cluster was not recovered
 */
export function recoverByItself(
  host: OperationsHost,
  { asking, seeds }: Readonly<Record<'asking' | 'seeds', readonly string[]>>,
  done: (reason: string | null) => void,
): void {
  const fail = (reason: string): void =>
    done(
      `${seeds[0]} is of a cluster that these config servers do not know, and cannot recover yet (${reason}). ` +
        `See 'slotcache configs recover ${shellWord(seeds[0])}'; for a new cluster, start the nodes with empty directories`,
    );
  survey(host, seeds, null, ({ view }) => {
    const missing = memberIdsOf(view).find((id) => !asking.includes(id));
    if (missing !== undefined) return fail(`its member ${missing} has not asked to join`);
    const request = { seeds, backup: null, settings: {}, cluster: null, isForced: false };
    recover(host, request, {
      propose: (command, decided) =>
        host.proposeNamed(command, `config server ${host.id}`, '', (applied) =>
          decided(typeof applied === 'string' ? { kind: applied } : answerOf(applied.answer)),
        ),
      answered(verdict) {
        if (verdict.kind !== 'value') return fail(verdict.kind === 'error' ? verdict.text : 'the leader has changed');
        host.world.log('warning', `The cluster was recovered from its data nodes: ${JSON.stringify(verdict.value)}`);
        done(null);
      },
    });
  });
}
