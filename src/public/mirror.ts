export { MirrorNode } from '../nodes/mirror/mirror-node';
export { mirrorSettings, type MirrorSettings } from '../nodes/mirror/settings';
