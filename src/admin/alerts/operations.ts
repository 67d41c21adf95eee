/**
 * The operations of the API for alerts and silences, and for Prometheus and Grafana.
 *
 * What belongs to no business is only for accounts that see all businesses.
 */
import * as v from 'valibot';
import { metricsText } from '../../metrics';
import { operation, type AnyOperation } from '../api/operation';
import type { Platform } from '../platform';
import { notFound, Problem } from '../problem';
import { newId, type AlertBook } from './alert-book';
import { dashboard } from './dashboard';
import { ALERTS, isFiring, SILENCES, type Silence } from './records';
import { ruleFile } from './rule-file';
import type { Reading } from './series';
import { businessOf, discoveryOf } from './targets';

const SILENCES_MAX = 200;
const SILENCE_MS_MAX = 30 * 86_400_000;
const MATCHERS_MAX = 16;

const LINE = v.pipe(v.string(), v.maxLength(200), v.regex(/^\P{Cc}*$/u, 'must be one line of text'));
const FILLED_LINE = v.pipe(LINE, v.nonEmpty('must not be empty'));
/** valibot would drop the label `constructor` from a record, and so widen the silence. Therefore matchers are a list. */
const MATCHER = v.pipe(LINE, v.regex(/^[a-z]\w*=./i, 'must be label=value'));
const NEW_SILENCE = v.strictObject({
  matchers: v.pipe(v.array(MATCHER), v.nonEmpty('needs a matcher'), v.maxLength(MATCHERS_MAX)),
  durationMs: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(SILENCE_MS_MAX, 'must be at most 30 days')),
  reason: FILLED_LINE,
});

export function alertOperations({ store, world }: Platform, book: AlertBook): AnyOperation[] {
  return [
    operation({
      route: 'GET /alerts',
      role: 'viewer',
      run: (call) => book.current().filter(({ business }) => call.sees(business)),
    }),
    operation({
      route: 'GET /alerts/history',
      role: 'viewer',
      run: (call) => book.history().filter(({ business }) => call.sees(business)),
    }),
    operation({
      route: 'POST /alerts/{id}/ack',
      role: 'operator',
      input: v.strictObject({ note: v.optional(LINE, '') }),
      run(call) {
        const { id } = call.params;
        const record = store.get(ALERTS, id);
        if (record === undefined || !call.sees(record.business)) notFound('alert', id);
        if (!isFiring(record)) throw new Problem('conflict', `alert ${id} is resolved`);
        const acknowledged = { by: call.by, note: call.input.note, atMs: world.clock.wallMs() };
        store.commit(ALERTS.put(id, { ...record, acknowledged }));
        return acknowledged;
      },
    }),
  ];
}

export function silenceOperations({ store, world }: Platform): AnyOperation[] {
  const silences = (): Silence[] => store.all(SILENCES).filter(({ endsAtMs }) => endsAtMs > world.clock.wallMs());
  return [
    operation({
      route: 'GET /silences',
      role: 'viewer',
      run: (call) => silences().filter(({ business }) => call.sees(business)),
    }),
    operation({
      route: 'POST /silences',
      role: 'operator',
      input: NEW_SILENCE,
      run(call) {
        const { durationMs, reason } = call.input;
        const matchers = Object.fromEntries(call.input.matchers.map((text) => text.split(/=(.*)/s, 2)));
        if (Object.keys(matchers).length < call.input.matchers.length)
          throw new Problem('invalid', 'a label may have only one matcher');
        const business = businessOf(store, matchers);
        if (!call.sees(business))
          throw new Problem('forbidden', 'the silence must name a business, cluster or host that this account sees');
        if (silences().length >= SILENCES_MAX)
          throw new Problem('refused', `there are ${SILENCES_MAX} silences already`);
        const endsAtMs = world.clock.wallMs() + durationMs;
        const silence: Silence = { id: newId(), matchers, business, reason, by: call.by, endsAtMs };
        store.commit(SILENCES.put(silence.id, silence));
        return silence;
      },
    }),
    operation({
      route: 'DELETE /silences/{id}',
      role: 'operator',
      run(call) {
        const { id } = call.params;
        const silence = store.get(SILENCES, id);
        if (silence === undefined || !call.sees(silence.business)) notFound('silence', id);
        store.commit(SILENCES.delete(id));
        return silence;
      },
    }),
  ];
}

export function exportOperations({ store }: Platform, readings: () => Reading[]): AnyOperation[] {
  return [
    operation({ route: 'GET /alert-rules', role: 'viewer', run: ruleFile }),
    operation({ route: 'GET /dashboard', role: 'viewer', run: dashboard }),
    operation({
      route: 'GET /sd/prometheus',
      role: 'viewer',
      run: (call) => discoveryOf(store).filter(({ labels }) => call.sees(labels['business'])),
    }),
    operation({
      route: 'GET /metrics',
      role: 'viewer',
      run(call) {
        const seen = readings().filter(({ labels }) => call.sees(businessOf(store, labels)));
        return metricsText(seen.map(({ name, value, labels }) => [name, value, labels]));
      },
    }),
  ];
}
