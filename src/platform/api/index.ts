/**
 * api: what cachectl and the console send to cache-admin and to the config servers. It imports only types, so it runs in
 * a browser, and loads nothing of the admin.
 */
export { api, clientOf, controlRead, drillStart, inFormat } from './requests';
export type { AdminClient, ApiRequest, ControlReplies, DrillKind } from './requests';
export { CONTROL_WORDS, dualWriteUpdate, rebalanceStart, type ControlVerb } from './words';
