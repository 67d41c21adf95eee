/**
 * analysis: what an RDB file contains, by prefix, type, size, time to live and slot, without loading it.
 */
export { analysisOptions, Analyzer, DEPTH_MAX, TOP_MAX } from './analyzer';
export { compare } from './compare';
export { analysisDocument, comparisonDocument } from './documents';
export { escapedText, keyText } from './key-text';
export { merge } from './merge';
export type { Analysis, AnalysisOptions, Bucket, Comparison, LargeKey, PrefixNode, Totals } from './results';
