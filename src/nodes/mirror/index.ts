/**
 * mirror: the node that does the copying of a dual write. `new MirrorNode(world, mirrorSettings())` is a complete one.
 */
export { Payloads } from './payloads';
export { mirrorMetrics } from './metrics';
export { MirrorNode } from './mirror-node';
export { mirrorSettings } from './settings';
export { estimateFile, type CompressionEstimate } from './survey/compression-estimate';
export {
  findingOf,
  findingText,
  surveyCompression,
  surveySetup,
  surveyFeed,
  surveyMove,
  type Finding,
  type PlannedMove,
} from './survey/survey';
