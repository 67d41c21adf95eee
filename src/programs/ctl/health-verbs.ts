/**
 * `cachectl status` and `cachectl check`: the verdict of the leader, and its findings as paragraphs.
 */
import type { StatusReply } from '../../nodes/config';
import { CAPABILITY_LEVELS } from '../../slots';
import { printable } from '../../parts/documents';
import { EXIT, Failure } from './failure';
import { textOf, wrapped } from './present';
import { read, type Verb } from './verb';

const NO_VERDICT = 'unknown: the config servers are too old to give one';
const INDENT = '    ';
const NEWEST_LEVEL = Math.max(...Object.values(CAPABILITY_LEVELS));

export const STATUS_VERB: Verb = read('status', '', 'a verdict, each problem with its remedy, and the leader', {
  async steps({ control, show }) {
    const status = withOldLeader(await control.read('STATUS'));
    const { notes = [], problems = [], verdict = NO_VERDICT, ...rest } = status;
    const isBrief = problems.length + notes.length === 0;
    const advice =
      notes.length === 0 ? '' : `\n\nnotes\n${notes.map((note) => wrapped(printable(note), '  ')).join('\n')}`;
    show(status, isBrief ? textOf({ verdict, ...status }) : `${healthText(status)}${advice}\n\n${textOf(rest)}`);
  },
});

export const CHECK_VERB: Verb = read('check', '', 'the verdict as an exit code: 0 healthy, 5 degraded, 6 failing', {
  async steps({ control, show }) {
    const status = await control.read('STATUS');
    const { problems = [], verdict = 'unknown' } = status;
    show({ verdict, problems }, healthText(status));
    if (verdict === 'healthy') return;
    throw new Failure(verdict === 'failing' ? EXIT.failing : EXIT.degraded, `the verdict is ${verdict}`);
  },
});

/** A leader of an older version knows no higher level, so it names nothing that the level waits for. */
function withOldLeader(status: StatusReply): StatusReply {
  if (status['level-waits-for']?.length !== 0 || (status.level ?? 0) >= NEWEST_LEVEL) return status;
  const obstacle = `config server ${status.leader} has an older version (upgrade it), or no data node has answered it yet`;
  return { ...status, 'level-waits-for': [obstacle] };
}

export function healthText({ problems = [], verdict }: StatusReply): string {
  const head = `verdict  ${verdict ?? NO_VERDICT}`;
  return problems.length === 0 ? head : [head, '', 'problems', ...problems.map(problemText)].join('\n');
}

export function problemText(row: NonNullable<StatusReply['problems']>[number]): string {
  const { group, health, id, problem, remedy = '', role, severity = 'problem' } = row;
  const subject = [role === 'none' ? 'node' : role, id, group === null ? '' : `of group ${group}`];
  // Some texts have their remedy, because older versions of cachectl show no other field.
  const lines = problem.includes(remedy.slice(0, -1)) ? [problem] : [problem, `Remedy: ${remedy}`];
  const body = lines.map((line) => wrapped(printable(line), INDENT));
  return [`  ${severity}: ${subject.filter(Boolean).join(' ')} (${health})`, ...body].join('\n');
}
