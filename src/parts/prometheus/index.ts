/**
 * prometheus: the catalogue of metrics, their text format, and the HTTP port that serves them.
 *
 * It is apart from `metrics`, because a program loads all of a module that it imports, and a node without `metrics-port`
 * needs none of this. Nodes take only types from here.
 */
export type { ExternalMetricName, MetricName, ShortName } from './catalogue';
export { openHttpPort, type Page } from './http-port';
export { familiesOf, familiesText, metricsText, type AnySample, type Family, type Sample } from './text';
export { limitConnections } from './idle-connections';
