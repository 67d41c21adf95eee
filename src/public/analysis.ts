export { analysisOptions, Analyzer, DEPTH_MAX, TOP_MAX, type Origin } from '../platform/analysis/analyzer';
export { compare } from '../platform/analysis/compare';
export { analysisDocument, comparisonDocument } from '../platform/analysis/documents';
export { keyText } from '../platform/analysis/key-text';
export { merge } from '../platform/analysis/merge';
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
} from '../platform/analysis/results';
export type { TypeName } from '../values/standard';
