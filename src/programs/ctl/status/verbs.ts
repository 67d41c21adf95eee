/**
 * `slotcache status` and `slotcache check`: the verdict of the leader, and its findings as paragraphs.
 */
import type { StatusReply } from '../../../nodes/config';
import { CAPABILITY_LEVELS } from '../../../slots';
import { printable } from '../../../parts/documents';
import { EXIT, Failure } from '../failure';
import { findMachineLogin, type MachineLogin } from '../machine-login';
import { explainOutage } from './outage';
import { factsText, machinesText, overviewOf } from './overview';
import { textOf, wrapped } from '../present';
import { PROJECT } from '../project/options';
import { read, type Verb, type VerbContext } from '../verb';

const INDENT = '    ';
const NEWEST_LEVEL = Math.max(...Object.values(CAPABILITY_LEVELS));

export const STATUS_VERB: Verb = read(
  'status',
  '',
  "is it well, how full and how busy, its machines and its last backup; --wide adds the config servers' view",
  {
    daily: ['look', 'is it well, how full and how busy; for a script, use check'],
    options: [PROJECT],
    async steps(context, _words, { project }) {
      if (project !== undefined) return (await import('../project/servers')).showProject(context, String(project));
      const { control, isWide, login, show } = context;
      const reply = await control.read('STATUS').catch((error: unknown) => explainOutage(error, login ?? {}, show));
      const status = withOldLeader(withLostCluster(reply, machineOf(login)));
      const { notes = [], problems: _problems, verdict: _verdict, ...rest } = status;
      const advice =
        notes.length === 0 ? '' : `\n\nnotes\n${notes.map((note) => wrapped(printable(note), '  ')).join('\n')}`;
      const overview = await overviewOf(context, status['cluster-id']);
      const [head, ...ofProblems] = healthText(status).split('\n');
      const details = isWide === true ? [textOf(rest)] : [];
      const first = [head, factsText(overview, status), ...ofProblems].join('\n') + advice;
      show({ ...status, overview }, [first, machinesText(overview), ...details].join('\n\n'));
    },
  },
);

export const CHECK_VERB: Verb = read('check', '', 'the verdict as an exit code: 0 healthy, 5 degraded, 6 failing', {
  async steps({ control, login, show }) {
    const status = withLostCluster(await control.read('STATUS'), machineOf(login));
    const { problems, verdict } = status;
    show({ verdict, problems }, healthText(status));
    if (verdict === 'healthy') return;
    throw new Failure(verdict === 'failing' ? EXIT.failing : EXIT.degraded, `the verdict is ${verdict}`);
  },
});

function machineOf(login: VerbContext['login']): MachineLogin | null {
  return login?.directory === undefined ? null : findMachineLogin(login.directory);
}

/** Config servers that have begun without their disks advise how to form a cluster. Only the machines know that there is one. */
export function withLostCluster(status: StatusReply, machine: MachineLogin | null): StatusReply {
  if (machine?.isClusterLost !== true || status.groups > 0) return status;
  const problem = 'The config servers that answer do not have the cluster of this machine.';
  const subject = { role: 'machine', id: machine.application.host, group: null } as const;
  const row = {
    ...subject,
    health: 'machine-stuck',
    severity: 'critical',
    problem,
    remedy: machine.outage ?? '',
  } as const;
  return { ...status, verdict: 'failing', problems: [row] };
}

/** A leader of an older version knows no higher level, so it names nothing that the level waits for. */
function withOldLeader(status: StatusReply): StatusReply {
  if (status['level-waits-for'].length !== 0 || status.level >= NEWEST_LEVEL) return status;
  const obstacle = `config server ${status.leader} has an older version (upgrade it), or no data node has answered it yet`;
  return { ...status, 'level-waits-for': [obstacle] };
}

export function healthText({ problems, verdict }: StatusReply): string {
  const head = `verdict  ${verdict}`;
  return problems.length === 0 ? head : [head, '', 'problems', ...problems.map(problemText)].join('\n');
}

export function problemText(row: StatusReply['problems'][number]): string {
  const { group, health, id, problem, remedy, role, severity } = row;
  const subject = [role === 'none' ? 'node' : role, id, group === null ? '' : `of group ${group}`];
  // Some texts have their remedy, because older versions of cachectl show no other field.
  const lines = problem.includes(remedy.slice(0, -1)) ? [problem] : [problem, `Remedy: ${remedy}`];
  const body = lines.map((line) => wrapped(printable(line), INDENT));
  return [`  ${severity}: ${subject.filter(Boolean).join(' ')} (${health})`, ...body].join('\n');
}
