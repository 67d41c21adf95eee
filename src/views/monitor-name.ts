/**
 * The client name of the connection on which a config server watches a data node. A node that runs a long script
 * answers this client early, because the config server would take silence for a failure.
 */
export const MONITOR_CLIENT_NAME = 'slotcache-monitor';
