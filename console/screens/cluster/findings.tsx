/**
 * What is wrong with a cluster, in the words of `cachectl status`, and what only the server of the console knows.
 */
import { printable } from '../../../src/parts/documents';
import { capitalized, counted, sentence } from '../../core/words';
import { Advice } from '../../parts/advice';
import { Notice } from '../../parts/states';
import type { TabProps } from './tab';

const SHOWN_MAX = 20;

export function Findings({ cluster: { findings, notes, problems } }: TabProps) {
  const others = problems.filter((text) => !findings.some(({ id }) => text.startsWith(`${id}: `)));
  return (
    <>
      {findings.slice(0, SHOWN_MAX).map(({ group, health, id, problem, remedy, severity }) => (
        <Notice tone={severity} title={capitalized(health.replaceAll('-', ' '))}>
          <b>{[!problem.startsWith(`${id} `) && id, group !== null && `group ${group}`].filter(Boolean).join(', ')}</b>{' '}
          <WithCommands text={problem} /> {!problem.includes(remedy.slice(0, -1)) && <WithCommands text={remedy} />}
        </Notice>
      ))}
      {findings.length > SHOWN_MAX && (
        <p>slotcache status has {counted(findings.length - SHOWN_MAX, 'more problem')}.</p>
      )}
      {others.map((problem) => (
        <Notice tone="warning" title="Problem">
          <Advice of={sentence(problem)} />
        </Notice>
      ))}
      {notes.map((note) => (
        <Notice tone="active" title="Note">
          <WithCommands text={note} />
        </Notice>
      ))}
    </>
  );
}

/** A finding may quote the error of a client, so nothing in it becomes a button. */
function WithCommands({ text }: { text: string }) {
  const parts = printable(text.replace(/\s+/g, ' ')).split(/'((?:cachectl|slotcache|systemctl) [^']*)'/);
  return <>{parts.map((part, i) => (i % 2 === 1 ? <code>{part}</code> : part))}</>;
}
