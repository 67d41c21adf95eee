/**
 * The handlers of the API for alerts and silences, and for Prometheus and Grafana.
 *
 * What belongs to no business is only for accounts that see all businesses.
 */
import { notFound, Problem } from '../../../operations';
import { metricsText } from '../../../parts/prometheus';
import type { Handlers } from '../api/routes';
import type { Platform } from '../platform';
import { newId, type AlertBook } from './alert-book';
import { dashboard } from './dashboard';
import { ALERTS, isFiring, SILENCES, type Silence } from './records';
import { ruleFile } from './rule-file';
import type { Reading } from './series';
import { businessOf, discoveryOf } from './targets';

const SILENCES_MAX = 200;

export function alertHandlers({ store, world }: Platform, book: AlertBook) {
  return {
    'GET /alerts': (call) => book.current().filter(({ business }) => call.sees(business)),
    'GET /alerts/history': (call) => book.history().filter(({ business }) => call.sees(business)),
    'POST /alerts/{id}/ack'(call) {
      const { id } = call.params;
      const record = store.get(ALERTS, id);
      if (record === undefined || !call.sees(record.business)) notFound('alert', id);
      if (!isFiring(record)) throw new Problem('conflict', `alert ${id} is resolved`);
      const acknowledged = { by: call.by, note: call.input.note, atMs: world.clock.wallMs() };
      store.commit(ALERTS.put(id, { ...record, acknowledged }));
      return acknowledged;
    },
  } satisfies Partial<Handlers>;
}

export function silenceHandlers({ store, world }: Platform) {
  const silences = (): Silence[] => store.all(SILENCES).filter(({ endsAtMs }) => endsAtMs > world.clock.wallMs());
  return {
    'GET /silences': (call) => silences().filter(({ business }) => call.sees(business)),
    'POST /silences'(call) {
      const { durationMs, reason } = call.input;
      const matchers = Object.fromEntries(call.input.matchers.map((text) => text.split(/=(.*)/s, 2)));
      if (Object.keys(matchers).length < call.input.matchers.length)
        throw new Problem('invalid', 'a label may have only one matcher');
      const business = businessOf(store, matchers);
      if (!call.sees(business))
        throw new Problem('forbidden', 'the silence must name a business, cluster or host that this account sees');
      if (silences().length >= SILENCES_MAX) throw new Problem('refused', `there are ${SILENCES_MAX} silences already`);
      const endsAtMs = world.clock.wallMs() + durationMs;
      const silence: Silence = { id: newId(), matchers, business, reason, by: call.by, endsAtMs };
      store.commit(SILENCES.put(silence.id, silence));
      return silence;
    },
    'DELETE /silences/{id}'(call) {
      const { id } = call.params;
      const silence = store.get(SILENCES, id);
      if (silence === undefined || !call.sees(silence.business)) notFound('silence', id);
      store.commit(SILENCES.delete(id));
      return silence;
    },
  } satisfies Partial<Handlers>;
}

export function exportHandlers({ store }: Platform, readings: () => Reading[]) {
  return {
    'GET /alert-rules': ruleFile,
    'GET /dashboard': dashboard,
    'GET /sd/prometheus': (call) => discoveryOf(store).filter(({ labels }) => call.sees(labels['business'])),
    'GET /metrics'(call) {
      const seen = readings().filter(({ labels }) => call.sees(businessOf(store, labels)));
      return metricsText(seen.map(({ name, value, labels }) => [name, value, labels]));
    },
  } satisfies Partial<Handlers>;
}
