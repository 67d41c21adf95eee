/**
 * A plan: what changes, on which hosts, and in which steps.
 */
import type { HostDescription, PreviewedPlan } from '../../src/platform/admin';
import { bytesText, percentText } from '../../src/parts/documents';
import { useHosts } from '../core/fleet';
import { slotCount } from '../core/slots';
import { ageText, withChosenZone } from '../core/time';
import { capitalized, counted, sentence, shortNode, sizeText, sum } from '../core/words';
import { Facts } from '../parts/layout';
import { Meter } from '../parts/meters';
import { Loaded, Notice } from '../parts/states';
import { State } from '../parts/status';
import { HOST_LIMIT, nodeName, Zones } from '../parts/zones';

/** With more hosts, only those that change are shown. */
const HOSTS_SHOWN_MAX = 15;

export function PlanView({ plan }: { plan: PreviewedPlan }) {
  const { added, changes, finalStep, kind, leaving, moved, spec, steps, warnings, whenFull } = plan;
  const hosts = useHosts();
  if (steps.length === 0) return <p>Nothing to do: {spec.name} is so already.</p>;
  const transfers = steps.flatMap((step) => (step.does === 'move-slots' ? step.transfers : []));
  const isChanged = ({ chargedBytes, name }: HostDescription): boolean => plan.chargedBytesAfter[name] !== chargedBytes;
  return (
    <div class="stack">
      <Facts
        of={{
          Changes: kind === 'create' ? sizeText(spec) : changes.join(', ').replaceAll('->', '→'),
          'When it is full': kind === 'create' && `It ${whenFull}.`,
          Nodes: [added.length > 0 && `${added.length} new`, leaving.length > 0 && `${leaving.length} removed`]
            .filter(Boolean)
            .join(', '),
          'Slots to move':
            transfers
              .map(({ from, slots, to }) => `${slotCount(slots)} from group ${from} to ${to}`)
              .slice(0, 6)
              .join(', ') +
            (transfers.length > 6 ? ` …, ${sum(transfers, ({ slots }) => slotCount(slots))} in all` : ''),
          'Data to move': moved && `about ${counted(moved.keys, 'key')} and ${bytesText(moved.bytes)}`,
          'Time to move': moved && `about ${ageText(moved.leastMs)} at rest, ${ageText(moved.mostMs)} under load`,
          'Way back':
            kind === 'undo' ? (
              'Another undo, to the time at which this task begins.'
            ) : finalStep < 0 ? (
              'It can be rolled back until it ends.'
            ) : (
              <b>None once step {finalStep + 1} has begun.</b>
            ),
        }}
      />
      {warnings.map((warning) =>
        kind === 'undo' ? (
          <p>{sentence(withChosenZone(warning))}</p>
        ) : (
          <Notice tone="warning" title="Warning">
            {sentence(warning)}
          </Notice>
        ),
      )}
      <Loaded of={hosts}>
        {(all) => {
          const usable = all.filter(({ name }) => Object.hasOwn(plan.chargedBytesAfter, name));
          return (
            usable.some(isChanged) && (
              <div>
                <Zones hosts={usable.length > HOSTS_SHOWN_MAX ? usable.filter(isChanged) : usable}>
                  {(host) => <PlannedHost host={host} plan={plan} />}
                </Zones>
                <p class="muted">
                  Bars: the memory that is reserved on each host, now and afterwards. The line is the limit of 90 %.
                </p>
              </div>
            )
          );
        }}
      </Loaded>
      <details open={steps.length <= 12}>
        <summary>{counted(steps.length, 'step')}</summary>
        <ol>
          {steps.map(({ text }) => (
            <li>{capitalized(withChosenZone(text))}</li>
          ))}
        </ol>
      </details>
    </div>
  );
}

function PlannedHost({ host, plan }: { host: HostDescription; plan: PreviewedPlan }) {
  const [before, after] = [host.chargedBytes, plan.chargedBytesAfter[host.name]].map(
    (bytes) => bytes / (host.memoryBytes || NaN),
  );
  const reasonOf = ({ alternates, score }: PreviewedPlan['added'][number]): string =>
    [`Score ${Math.round(score)}`, ...alternates.map((each) => `${each.host} has ${Math.round(each.score)}`)].join(
      '; ',
    );
  return (
    <>
      <div class="host">
        <b>{host.name}</b>
        <Meter kind="added" share={Math.min(before, after)} behind={after} limit={HOST_LIMIT}>
          {Number.isNaN(before)
            ? '–'
            : before === after
              ? percentText(before)
              : `${percentText(before)} → ${percentText(after)}`}
        </Meter>
      </div>
      <div class="chips">
        {host.state !== 'ready' && <State of={host.state} />}
        {plan.added
          .filter(({ node }) => node.host === host.name)
          .map((each) => (
            <span class="chip new" title={reasonOf(each)}>
              {nodeName(each.node, each.isMaster ? 'master' : 'replica')}
            </span>
          ))}
        {host.nodes
          .filter(({ id }) => plan.leaving.includes(id))
          .map(({ id }) => (
            <span class="chip leaving">removed: {shortNode(id)}</span>
          ))}
      </div>
    </>
  );
}
