/**
 * Scaling a cluster: more groups, or more memory for each. Also its other changes.
 */
import { useState } from 'preact/hooks';
import type { Figures } from '../../../src/platform/admin';
import { bytesText, percentText } from '../../../src/parts/documents';
import { completed, given, type Values } from '../../actions/action';
import { changeCluster, deleteCluster, restartNodes, SPEC } from '../../actions/clusters';
import { useTasks } from '../../core/fleet';
import { ActionButton, opening } from '../../dialogs/action-button';
import { Fields } from '../../dialogs/fields';
import { Block, Facts, KeyFigures } from '../../parts/layout';
import { memoryAlertOf, Meter } from '../../parts/meters';
import { TaskTable } from '../tasks';
import { MigrationView } from './migration';
import type { TabProps } from './tab';

const UNIT_BYTES: Readonly<Record<string, number>> = {
  m: 1e6,
  mb: 2 ** 20,
  mib: 2 ** 20,
  g: 1e9,
  gb: 2 ** 30,
  gib: 2 ** 30,
};

export function Scale({ cluster: { spec, task }, health, name }: TabProps) {
  const tasks = (useTasks().data ?? []).filter(({ cluster }) => cluster === name);
  const [entered, setEntered] = useState<Partial<Values>>({});
  const mebibytes = Math.round(spec.maxmemory / 2 ** 20);
  const present: Values = {
    groups: String(spec.groups),
    maxmemory: mebibytes % 1024 === 0 ? `${mebibytes / 1024}gb` : `${mebibytes}mb`,
    replicas: String(spec.replicas),
    proxies: String(spec.proxies),
  };
  const wanted = { ...present, ...given(entered as Values) };
  const changes = Object.fromEntries(Object.entries(wanted).filter(([field, value]) => value !== present[field]));
  const capacityOf = (groups: number, bytes: number) => (
    <Meter share={(health?.now.usedBytes ?? NaN) / (groups * bytes)} limit={memoryAlertOf(spec)} />
  );
  const [groups, bytes] = [Number(wanted['groups']), bytesOf(wanted['maxmemory'])];
  const showPlan = (event: Event): void => {
    event.preventDefault();
    const fixed = completed(changeCluster, { cluster: name, ...changes });
    opening.value = { action: changeCluster, fixed };
  };
  return (
    <div class="columns">
      <div class="blocks">
        <Block title="Size" note="more groups also add CPU; more memory moves no slots">
          <form class="stack" onSubmit={showPlan}>
            <Fields
              fields={[SPEC.groups, SPEC.maxmemory, SPEC.replicas, SPEC.proxies].map((field) => ({
                ...field,
                placeholder: present[field.name],
              }))}
              values={{ ...present, ...entered }}
              onChange={setEntered}
            />
            <Facts
              of={{
                Now: (
                  <>
                    {capacityOf(spec.groups, spec.maxmemory)} of {bytesText(spec.groups * spec.maxmemory)} used
                  </>
                ),
                Afterwards: groups * bytes > 0 && Object.keys(changes).length > 0 && (
                  <>
                    {capacityOf(groups, bytes)} of {bytesText(groups * bytes)} used
                  </>
                ),
              }}
            />
            <div class="buttons start">
              <button class="button primary">Show plan</button>
            </div>
          </form>
        </Block>
        <HitEstimates figures={health?.now ?? {}} bytes={spec.groups * spec.maxmemory} />
        <Block title="Other changes">
          <div class="stack">
            <Facts
              of={{
                Release: spec.release || 'that of each agent',
                Workers: spec.workers,
                'Load balancers': `${spec.balancers}, ${spec.balancer}`,
                Drills: spec.drills ? 'allowed' : 'not allowed',
                ...spec.settings,
                ...Object.fromEntries(
                  Object.entries(spec['proxy-settings'] ?? {}).map(([setting, value]) => [`proxy ${setting}`, value]),
                ),
              }}
            />
            <div class="buttons start">
              <ActionButton action={changeCluster} fixed={{ cluster: name }} />
              <ActionButton action={restartNodes} fixed={{ cluster: name }} />
              <ActionButton action={deleteCluster} fixed={{ cluster: name }} />
            </div>
          </div>
        </Block>
      </div>
      <div class="blocks">
        <MigrationView cluster={name} isOfTask={task !== null} />
        <Block title="Tasks of this cluster">
          <TaskTable tasks={tasks.slice(0, 10)} isBrief />
        </Block>
      </div>
    </div>
  );
}

function HitEstimates({ bytes, figures }: { bytes: number; figures: Figures }) {
  const shares = [figures.hitShareAtHalf, figures.hitShareAt1x, figures.hitShareAt2x, figures.hitShareAt4x];
  const shown = [0.5, 1, 2, 4].map((factor, i) => {
    const share = shares[i];
    return [
      share === undefined ? '–' : percentText(share),
      `with ${bytesText(factor * bytes)}${factor === 1 ? ', as now' : ''}`,
    ] as const;
  });
  return (
    <Block title="Hit ratio by memory" note="of all groups together; estimated from recent reads">
      {figures.hitShareAt1x === undefined ? (
        <p class="muted">There is no estimate. It needs a policy that evicts keys, and enough reads.</p>
      ) : (
        <KeyFigures of={shown} />
      )}
    </Block>
  );
}

/** Only for the estimate; the admin checks the text. */
function bytesOf(text: string): number {
  const [, digits, unit = ''] = /^\s*([\d.]+)\s*([a-z]+)\s*$/.exec(text.toLowerCase()) ?? [];
  return Number(digits) * UNIT_BYTES[unit];
}
