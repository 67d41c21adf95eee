/**
 * The wizard that creates a cluster. Nothing changes before its last button.
 */
import { useState } from 'preact/hooks';
import type { PreviewedPlan } from '../../src/admin';
import { completed, type Field, type Values } from '../actions/action';
import { createCluster, runPlan, SPEC } from '../actions/clusters';
import { commandLine } from '../actions/command';
import { request } from '../core/api';
import { go } from '../core/router';
import { Command } from '../dialogs/action-dialog';
import { Fields } from '../dialogs/fields';
import { PlanView } from '../dialogs/plan-view';
import { planButton } from '../dialogs/reviews';
import { readingPause, useSending } from '../dialogs/sending';
import { Block, Heading } from '../parts/layout';
import { Loading, Refused } from '../parts/states';
import { Status } from '../parts/status';

const STEPS: readonly { title: string; question: string; fields: readonly Field[] }[] = [
  { title: 'Purpose', question: 'What it is for', fields: [SPEC.name, SPEC.business, SPEC.drills, SPEC.database] },
  {
    title: 'Size',
    question: 'How much it holds',
    fields: [SPEC.groups, SPEC.maxmemory, SPEC.replicas, SPEC.configs, SPEC.setting],
  },
  {
    title: 'Access',
    question: 'How clients reach it',
    fields: [SPEC.proxies, SPEC.workers, SPEC.balancers, SPEC.balancer],
  },
  { title: 'Plan', question: 'Where it will run', fields: [] },
];
const LAST = STEPS.length - 1;

export function Create() {
  const [index, setIndex] = useState(0);
  const [entered, setEntered] = useState<Partial<Values>>({});
  const [plan, setPlan] = useState<PreviewedPlan | null>(null);
  const sending = useSending();
  const values = completed(createCluster, entered);
  const proceed = async (): Promise<void> => {
    if (plan !== null) return go(runPlan.next(await request(runPlan.request({ plan: plan.id }))));
    setIndex(Math.min(LAST, index + 1));
    if (index < LAST - 1) return;
    setPlan(await request(createCluster.request(values)));
    await readingPause();
  };
  const back = (): void => {
    setPlan(null);
    sending.clear();
    setIndex(index - 1);
  };
  const next =
    index < LAST
      ? `Continue to ${STEPS[index + 1].title.toLowerCase()}`
      : plan === null
        ? 'Plan again'
        : planButton(plan);
  return (
    <>
      <Heading parent="Clusters" title={`Create ${values['cluster'] || 'cluster'}`} />
      <div class="wizard">
        <ol>
          {STEPS.map(({ fields, title }, i) => (
            <li aria-current={i === index ? 'step' : undefined}>
              <Status tone={i < index ? 'good' : i === index ? 'active' : 'waiting'}>{title}</Status>
              {i < index && <small>{summaryOf(fields, values)}</small>}
            </li>
          ))}
        </ol>
        <form class="stack" onSubmit={sending.onSubmit(proceed)}>
          <Block title={STEPS[index].question}>
            <Fields fields={STEPS[index].fields} values={entered} onChange={setEntered} />
            {plan !== null ? <PlanView plan={plan} /> : index === LAST && sending.isBusy && <Loading />}
          </Block>
          {sending.refusal && <Refused refusal={sending.refusal} />}
          <Command line={commandLine(createCluster, values)} />
          <div class="buttons">
            {index > 0 && (
              <button type="button" class="button" disabled={sending.isBusy} onClick={back}>
                Back to {STEPS[index - 1].title.toLowerCase()}
              </button>
            )}
            <button class="button primary" aria-disabled={sending.isBusy}>
              {sending.isBusy ? 'Waiting …' : next}
            </button>
          </div>
        </form>
      </div>
    </>
  );
}

function summaryOf(fields: readonly Field[], values: Values): string {
  const shown = fields.filter(({ kind }) => kind !== 'lines');
  return shown.map(({ name, placeholder }) => `${name} ${values[name] || placeholder}`).join(', ');
}
