export { clientTotals } from '../parts/metrics/client-totals';
export { ErrorCounts } from '../parts/metrics/error-counts';
export { EXPORTED_BUCKETS_PER_DOUBLING, Histogram } from '../parts/metrics/histogram';
export {
  fixed,
  human,
  infoText,
  sectionInParts,
  type Fields,
  type Section,
  type Sections,
} from '../parts/metrics/info';
export {
  byteRateFields,
  clientMemory,
  cpuFields,
  errorFields,
  limitFields,
  ownFields,
  serverFields,
  trafficFields,
  turnFields,
  turnRateFields,
  type NodeFacts,
} from '../parts/metrics/info-fields';
export { Rate, RATE_SAMPLE_EVERY_MS, Stopwatch } from '../parts/metrics/rate';
export { LatencyWindow, type MetricsSource } from '../parts/metrics/samples';
export { TrafficStatistics } from '../parts/metrics/traffic';
export { metricsText, type AnySample as Sample } from '../parts/prometheus/text';
