/**
 * analysis: what an RDB file contains, by prefix, type, size, time to live and slot, without loading it.
 */
export type { TypeName } from '../values';
export { analysisOptions, Analyzer, DEPTH_MAX, TOP_MAX, type Origin } from './analyzer';
export { compare } from './compare';
export { analysisDocument, comparisonDocument } from './documents';
export { keyText } from './key-text';
export { merge } from './merge';
export type {
  Amount,
  Analysis,
  AnalysisOptions,
  Bucket,
  Comparison,
  LargeKey,
  MemoryModelName,
  PrefixChange,
  PrefixNode,
  Totals,
  TypeAmount,
} from './results';
