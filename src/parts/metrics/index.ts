/**
 * metrics: the statistics of nodes, and their text in INFO. Extend `TrafficStatistics` to count, and
 * use `infoText` for INFO.
 */
export { clientTotals } from './client-totals';
export { ErrorCounts } from './error-counts';
export { EXPORTED_BUCKETS_PER_DOUBLING, Histogram } from './histogram';
export {
  ESTIMATED_READS_MIN,
  fixed,
  human,
  infoText,
  sectionInParts,
  sectionText,
  selectedSections,
  type Fields,
  type Sections,
} from './info';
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
} from './info-fields';
export { infoCounts, infoEntries, infoField, keyCountOf, parseInfo, savedBytesMaxIn } from './parse-info';
export { Rate, RATE_SAMPLE_EVERY_MS, Stopwatch, sumOfDoubles } from './rate';
export { LatencyWindow, type MetricsSource } from './samples';
export { TrafficStatistics } from './traffic';
export { accountFields, accountSamples } from './memory-account';
