export { analysisOptions, Analyzer, DEPTH_MAX, TOP_MAX, type Origin } from '../analysis/analyzer';
export { compare } from '../analysis/compare';
export { analysisDocument, comparisonDocument } from '../analysis/documents';
export { keyText } from '../analysis/key-text';
export { merge } from '../analysis/merge';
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
} from '../analysis/results';
export type { TypeName } from '../values/standard';
