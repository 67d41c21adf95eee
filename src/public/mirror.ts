export { mirrorMetrics } from '../mirror/metrics';
export { MirrorNode } from '../mirror/mirror-node';
export { mirrorSettings, type MirrorSettings } from '../mirror/settings';
