/**
 * The subcommands of LATENCY: the spikes of ../tracing/latency-monitor.ts, and the histograms of ../statistics.ts.
 */
import { commands, containerHelp, replyName, type CommandSpec, type Handlers, type server } from '../../../commands';
import type { Histogram } from '../../../parts/metrics';
import type { ReplyWriter } from '../../../resp';
import type { NodeHandler } from '../node-call';
import { LATENCY_EVENTS, type LatencySeries } from '../tracing/latency-monitor';

const BAR_COLUMNS = 60;

export const latencyHandlers = {
  'LATENCY DOCTOR'({ node, reply }) {
    const { events, thresholdMs } = node.tracing.latency;
    const findings = Object.entries(LATENCY_EVENTS).map(([name, advice]) =>
      events.has(name) ? `${summaryOf(name, events.get(name)!)}\n  ${advice}\n` : '',
    );
    const nothing =
      thresholdMs === Infinity
        ? 'Latency monitoring is disabled. Set latency-monitor-threshold.'
        : `No event has taken ${thresholdMs} ms.`;
    reply.verbatim(findings.join('') || `${nothing}\n`);
  },

  'LATENCY GRAPH'(call) {
    const name = call.shortText(2);
    const series = call.node.tracing.latency.events.get(name);
    if (series === undefined) return call.reply.error(`ERR No samples available for event '${name}'`);
    const bars = series.spikes.map(({ unixSeconds, durationMs }) => {
      const age = `${Math.floor(call.keyspace.nowMs / 1000) - unixSeconds} s ago`;
      return `${age.padStart(12)} ${'#'.repeat(Math.ceil((BAR_COLUMNS * durationMs) / series.longestMs))} ${durationMs} ms\n`;
    });
    call.reply.verbatim(`${summaryOf(name, series)}\n${bars.join('')}`);
  },

  'LATENCY HELP': containerHelp,

  'LATENCY HISTOGRAM'(call) {
    const { histograms } = call.node.statistics;
    const named = new Set<CommandSpec | undefined>(call.argc === 2 ? commands.roots : []);
    for (const name of call.shortTextsFrom(2)) named.add(commands.byName(name));
    const all = [...named].flatMap((spec) => (spec === undefined ? [] : [spec, ...(spec.subcommands?.all ?? [])]));
    const specs = new Set(all.filter(({ id }) => histograms[id] !== null));
    call.reply.map(specs.size);
    for (const spec of specs) {
      call.reply.text(replyName(spec));
      replyHistogram(call.reply, histograms[spec.id]!);
    }
  },

  'LATENCY HISTORY'(call) {
    const spikes = call.node.tracing.latency.events.get(call.shortText(2))?.spikes ?? [];
    call.reply.array(spikes.length);
    for (const { unixSeconds, durationMs } of spikes) {
      call.reply.array(2);
      call.reply.integer(unixSeconds);
      call.reply.integer(durationMs);
    }
  },

  'LATENCY LATEST'({ node, reply }) {
    const { events } = node.tracing.latency;
    reply.array(events.size);
    for (const [name, { spikes, longestMs }] of events) {
      const { unixSeconds, durationMs } = spikes.at(-1)!;
      reply.array(4);
      reply.text(name);
      for (const number of [unixSeconds, durationMs, longestMs]) reply.integer(number);
    }
  },

  'LATENCY RESET'(call) {
    const { events } = call.node.tracing.latency;
    const { size } = events;
    if (call.argc === 2) events.clear();
    for (const name of call.shortTextsFrom(2)) events.delete(name.toLowerCase());
    call.reply.integer(size - events.size);
  },
} satisfies Partial<Handlers<typeof server, NodeHandler>>;

function summaryOf(name: string, { spikes, longestMs }: LatencySeries): string {
  const all = spikes.map(({ durationMs }) => durationMs);
  return `${name} - high ${Math.max(...all)} ms, low ${Math.min(...all)} ms (all time high ${longestMs} ms)`;
}

/** The cumulative counts at the powers of two where they grow. */
function replyHistogram(reply: ReplyWriter, histogram: Histogram): void {
  const { count } = histogram;
  const pairs: number[] = [];
  for (let microseconds = 1, shown = 0; shown < count; microseconds *= 2) {
    const upTo = histogram.countUpTo(microseconds);
    if (upTo > shown) pairs.push(microseconds, (shown = upTo));
  }
  reply.map(2);
  reply.text('calls');
  reply.integer(count);
  reply.text('histogram_usec');
  reply.map(pairs.length / 2);
  for (const number of pairs) reply.integer(number);
}
