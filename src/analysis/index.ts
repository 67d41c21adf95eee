/**
 * analysis: what an RDB file contains, by prefix, type, size, time to live and slot, without loading it.
 */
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
  TypeName,
} from './results';
