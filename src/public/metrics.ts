export { clientTotals } from '../metrics/client-totals';
export { ErrorCounts } from '../metrics/error-counts';
export { EXPORTED_BUCKETS_PER_DOUBLING, Histogram } from '../metrics/histogram';
export { fixed, human, infoText, sectionInParts, type Fields, type Section, type Sections } from '../metrics/info';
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
} from '../metrics/info-fields';
export { Rate, RATE_SAMPLE_EVERY_MS, Stopwatch } from '../metrics/rate';
export { LatencyWindow, type MetricsSource } from '../metrics/samples';
export { TrafficStatistics } from '../metrics/traffic';
export { metricsText, type AnySample as Sample } from '../prometheus/text';
