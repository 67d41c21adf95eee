/**
 * metrics: the statistics of nodes, and their text in INFO and for Prometheus. Extend `TrafficStatistics` to count, use
 * `infoText` for INFO, and declare each metric in catalogue.ts.
 */
export type { ExternalMetricName, MetricName, ShortName } from '../prometheus/catalogue';
export { clientTotals } from './client-totals';
export { ErrorCounts } from './error-counts';
export { EXPORTED_BUCKETS_PER_DOUBLING, Histogram } from './histogram';
export { openHttpPort, type Page } from '../prometheus/http-port';
export { fixed, human, infoText, sectionInParts, type Fields, type Section, type Sections } from './info';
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
} from './info-fields';
export { infoCounts, infoEntries, infoField, parseInfo } from './parse-info';
export { Rate, RATE_SAMPLE_EVERY_MS, Stopwatch } from './rate';
export { LatencyWindow, type MetricsSource, type Sample } from './samples';
export { TrafficStatistics } from './traffic';
export { familiesOf, familiesText, metricsText, type Family } from '../prometheus/text';
