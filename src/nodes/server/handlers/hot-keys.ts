/**
 * HOTKEYS; see ../tracing/hot-keys.ts.
 */
import { INT32_MAX, parseInteger } from '../../../base';
import {
  containerHelp,
  replyValue,
  SYNTAX_ERROR,
  type Handlers,
  type ReplyValue,
  type server,
} from '../../../commands';
import type { NodeCall, NodeHandler } from '../node-call';
import { HotKeys, type HotKeysOptions } from '../tracing/hot-keys';

/** A Redis without cluster support reports all slots of Redis Cluster too. */
const ALL_SLOTS = [[0, 16_383]];
const FIRST_METRIC = 4;

const OPTIONS = [
  { name: 'count', min: 1, max: 64, error: 'ERR COUNT must be between 1 and 64' },
  // Redis 8.8 refuses 0, and later versions take it as no limit.
  { name: 'duration', min: 0, max: 1_000_000, error: 'ERR DURATION must be between 1 and 1000000' },
  { name: 'sample', min: 1, max: INT32_MAX, error: 'ERR SAMPLE ratio must be positive' },
] as const;

export const hotKeysHandlers = {
  'HOTKEYS GET'({ node, reply }) {
    const { hotKeys } = node.tracing;
    if (hotKeys === null) reply.null();
    else replyValue(reply, [reportOf(hotKeys)]);
  },

  'HOTKEYS HELP': containerHelp,

  'HOTKEYS RESET'({ node: { tracing }, reply }) {
    if (tracing.hotKeys?.isActive) return reply.error('ERR hotkey tracking session in progress, stop tracking first');
    tracing.setHotKeys(null);
    reply.ok();
  },

  'HOTKEYS START'(call) {
    const { node, reply } = call;
    if (node.tracing.hotKeys?.isActive) return reply.error('ERR hotkey tracking session already in progress');
    const options = parseOptions(call);
    if (typeof options === 'string') return reply.error(options);
    node.tracing.setHotKeys(new HotKeys(node, options));
    reply.ok();
  },

  'HOTKEYS STOP'({ node: { tracing }, reply }) {
    if (!tracing.hotKeys?.isActive) return reply.null();
    tracing.hotKeys.stop();
    reply.ok();
  },
} satisfies Partial<Handlers<typeof server, NodeHandler>>;

/** Returns the text of the error reply if the arguments are invalid. */
function parseOptions(call: NodeCall): HotKeysOptions | string {
  if (call.argc < FIRST_METRIC || !call.is(2, 'metrics')) return 'ERR METRICS parameter is required';
  const metricCount = parseInteger(call.arg(3));
  if (metricCount !== 1 && metricCount !== 2) return 'ERR METRICS count must be > 0 and <= 2';
  const metricsEnd = FIRST_METRIC + metricCount;
  if (metricsEnd > call.argc) return 'ERR METRICS count does not match number of metric types provided';
  const metrics = new Set<'CPU' | 'NET'>();
  for (let i = FIRST_METRIC; i < metricsEnd; i++) {
    const name = call.shortText(i).toUpperCase();
    if (name !== 'CPU' && name !== 'NET') continue;
    if (metrics.has(name)) return `ERR METRICS ${name} defined more than once!`;
    metrics.add(name);
  }
  if (metrics.size === 0) return 'ERR METRICS no valid metrics passed. Supported: CPU|NET';
  const options = { metrics, count: 10, duration: 0, sample: 1 };
  for (let i = metricsEnd; i < call.argc; i += 2) {
    if (i + 1 === call.argc) return SYNTAX_ERROR;
    if (call.is(i, 'slots')) return 'ERR SLOTS parameter cannot be used in non-cluster mode';
    const option = OPTIONS.find(({ name }) => call.is(i, name));
    if (option === undefined) return SYNTAX_ERROR;
    const value = parseInteger(call.arg(i + 1));
    if (!(value >= option.min && value <= option.max)) return option.error;
    options[option.name] = value;
  }
  return options;
}

function reportOf(hotKeys: HotKeys): ReplyValue {
  const { byBytes, byTime, elapsed, options } = hotKeys;
  return {
    'tracking-active': Number(hotKeys.isActive),
    'sample-ratio': options.sample,
    'selected-slots': ALL_SLOTS,
    'all-commands-all-slots-us': Math.ceil(hotKeys.microseconds),
    'net-bytes-all-commands-all-slots': hotKeys.bytes,
    'collection-start-time-unix-ms': Math.floor(hotKeys.startedAtMs),
    'collection-duration-ms': Math.floor(elapsed.ms),
    ...(byTime && {
      'total-cpu-time-user-ms': Math.floor(elapsed.userMs),
      'total-cpu-time-sys-ms': Math.floor(elapsed.systemMs),
    }),
    ...(byBytes && { 'total-net-bytes': Math.round(byBytes.total) }),
    ...(byTime && { 'by-cpu-time-us': byTime.top(options.count).flat() }),
    ...(byBytes && { 'by-net-bytes': byBytes.top(options.count).flat() }),
  };
}
