/**
 * The wizard that creates a cluster. Nothing changes before its last button.
 */
import { signal } from '@preact/signals';
import { useState } from 'preact/hooks';
import type { PreviewedPlan } from '../../src/platform/admin';
import { api } from '../../src/platform/api';
import { completed, type Field, type Values } from '../actions/action';
import { createCluster, runPlan, SPEC } from '../actions/clusters';
import { commandLine } from '../actions/command';
import { request, token } from '../core/api';
import { go, param } from '../core/router';
import { Command } from '../dialogs/action-dialog';
import { Fields } from '../dialogs/fields';
import { PlanView } from '../dialogs/plan-view';
import { planButton } from '../dialogs/reviews';
import { readingPause, useSending } from '../dialogs/sending';
import { Block, Heading } from '../parts/layout';
import { Loading, Refused } from '../parts/states';
import { Status, type Tone } from '../parts/status';

const WHEN_FULL: Field = {
  ...SPEC.whenFull,
  hint: '',
  isRequired: true,
  meanings: {
    evict: ['A cache: it evicts keys', 'It keeps those that are read most. For data that can be fetched again.'],
    refuse: ['A store: it refuses writes', 'No key is dropped. For job queues, locks and sessions.'],
  },
};
const ASKED = [
  { title: 'Purpose', question: 'What it is for', fields: [SPEC.name, WHEN_FULL, SPEC.business, SPEC.database] },
  { title: 'Size', question: 'How much it holds', fields: [SPEC.groups, SPEC.maxmemory, SPEC.replicas, SPEC.configs] },
  {
    title: 'Access',
    question: 'How clients reach it',
    fields: [SPEC.proxies, SPEC.workers, SPEC.balancers, SPEC.balancer, SPEC.dnsName, SPEC.tls, SPEC.proxySetting],
  },
];
const OTHERS = createCluster.fields.filter(
  ({ name }) => !ASKED.some(({ fields }) => fields.some((field) => field.name === name)),
);
const STEPS: readonly { title: string; question: string; fields: readonly Field[] }[] = [
  ...ASKED,
  { title: 'Operation', question: 'How it is run', fields: OTHERS },
  { title: 'Plan', question: 'Where it will run', fields: [] },
];
const LAST = STEPS.length - 1;

/** The answers outlast the screen, and each step has an address, so the browser's Back loses nothing. */
const draft = signal<Partial<Values>>({});
token.subscribe(() => (draft.value = {}));
const setIndex = (index: number): void => go(`#/create?step=${index}`);

async function run({ id }: PreviewedPlan): Promise<void> {
  go(runPlan.next(await request(runPlan.request({ plan: id }))));
  draft.value = {};
}

export function Create() {
  const index = Math.max(0, Math.min(LAST, parseInt(param('step')) || 0));
  const entered = draft.value;
  const [mistakes, setMistakes] = useState<Partial<Values>>({});
  const [planned, setPlan] = useState<PreviewedPlan | null>(null);
  const plan = index === LAST ? planned : null;
  const setEntered = (next: Partial<Values>): void => {
    draft.value = next;
    setPlan(null);
  };
  const sending = useSending();
  const values = completed(createCluster, entered);
  /** The way forward ends at the first step that has a mistake. */
  const open = async (wanted: number): Promise<void> => {
    setPlan(null);
    if (wanted < index) return setIndex(wanted);
    const found = await mistakesIn(values);
    const reached = STEPS.findIndex(({ fields }, i) => i === wanted || fields.some(({ name }) => found[name]));
    setMistakes(found);
    setIndex(reached);
    if (reached < LAST) return;
    setPlan(await request(createCluster.request(values)));
    await readingPause();
  };
  const proceed = (): Promise<void> => (plan === null ? open(Math.min(LAST, index + 1)) : run(plan));
  const toneOf = (i: number): Tone =>
    STEPS[i].fields.some(({ name }) => mistakes[name])
      ? 'critical'
      : i < index
        ? 'good'
        : i === index
          ? 'active'
          : 'waiting';
  const next = index < LAST ? `Continue to ${STEPS[index + 1].title.toLowerCase()}` : 'Plan again';
  return (
    <>
      <Heading parent="Clusters" title={`Create ${values['cluster'] || 'cluster'}`} />
      <div class="wizard">
        <ol>
          {STEPS.map(({ fields, title }, i) => (
            <li aria-current={i === index ? 'step' : undefined}>
              <button type="button" class="link" disabled={sending.isBusy} onClick={() => sending.run(() => open(i))}>
                <Status tone={toneOf(i)}>{title}</Status>
              </button>
              {i < index && <small>{summaryOf(fields, values)}</small>}
            </li>
          ))}
        </ol>
        <form class="stack" onSubmit={sending.onSubmit(proceed)}>
          <Block title={STEPS[index].question}>
            <Fields fields={STEPS[index].fields} values={entered} mistakes={mistakes} onChange={setEntered} />
            {plan !== null ? <PlanView plan={plan} /> : index === LAST && sending.isBusy && <Loading />}
          </Block>
          {sending.refusal && <Refused refusal={sending.refusal} />}
          <Command line={commandLine(createCluster, values)} />
          <div class="buttons">
            {index > 0 && (
              <button
                type="button"
                class="button"
                disabled={sending.isBusy}
                onClick={() => sending.run(() => open(index - 1))}
              >
                Back to {STEPS[index - 1].title.toLowerCase()}
              </button>
            )}
            <button class="button primary" aria-disabled={sending.isBusy}>
              {sending.isBusy ? 'Waiting …' : plan === null ? next : planButton(plan)}
            </button>
          </div>
        </form>
      </div>
    </>
  );
}

/** The API has the plural for the lines of a repeated option, such as `settings` for `setting`. */
async function mistakesIn(values: Values): Promise<Partial<Values>> {
  const found = await request(api('POST /plans/check', { ...createCluster.request(values).body }));
  const mistakeOf = ({ isRequired, kind, name }: Field): string | undefined =>
    isRequired && values[name] === ''
      ? 'needs an answer'
      : found[name === 'cluster' ? 'name' : kind === 'lines' ? `${name}s` : name];
  return Object.fromEntries(STEPS.flatMap(({ fields }) => fields.map((field) => [field.name, mistakeOf(field)])));
}

function summaryOf(fields: readonly Field[], values: Values): string {
  const shown = fields.filter(({ kind, name, placeholder }) => kind !== 'lines' && (values[name] || placeholder));
  return shown.map(({ name, placeholder }) => `${name} ${values[name] || placeholder}`).join(', ');
}
