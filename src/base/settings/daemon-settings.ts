/**
 * Settings of the process that all daemons have. Names and meanings are Redis', except for metrics, transport and faults.
 */
import { integer, oneOf, text, yesNo } from './kinds';
import { ofCluster, ofNode, ofSetup, ofSupervisor } from './scopes';

export function daemonSettings() {
  return {
    daemonize: ofSupervisor(
      yesNo(false, {
        immutable: true,
        does: 'Runs in the background. The started process ends when the port is open.',
      }),
    ),
    pidfile: ofSetup(
      text('', {
        immutable: true,
        does: 'File for the process id, relative to `dir`; removed at the end. Empty for none.',
      }),
    ),
    'metrics-port': ofSupervisor(
      integer(0, {
        max: 65_535,
        immutable: true,
        does: 'HTTP port of the daemon for /metrics, /ready and /live; 0 for none.',
      }),
    ),
    'metrics-bind': ofSupervisor(
      text('127.0.0.1', { immutable: true, does: 'Address of `metrics-port`, which has no password.' }),
    ),
    transport: ofNode(
      oneOf('auto', ['auto', 'native', 'node'], {
        immutable: true,
        does: 'Sockets of the daemon: the prebuilt addon for Linux, or node:net. `auto` uses the addon where it can be loaded.',
      }),
    ),
    'fault-file': ofSetup(
      text('', {
        immutable: true,
        does: 'File, relative to `dir`, by which a drill cuts the network or fills the disk of the daemon. Empty for none.',
      }),
    ),
    loglevel: ofCluster(
      oneOf('notice', ['debug', 'verbose', 'notice', 'warning', 'nothing'], {
        does: 'Lowest level of messages that are logged.',
      }),
    ),
    'log-format': ofCluster(
      oneOf('legacy', ['legacy', 'logfmt', 'json'], {
        does: 'Form of the lines of the log, as in Valkey.',
      }),
    ),
    'log-timestamp-format': ofCluster(
      oneOf('legacy', ['legacy', 'iso8601', 'milliseconds'], {
        does: 'Form of the times in the log, as in Valkey.',
      }),
    ),
    'hide-user-data-from-log': ofCluster(
      yesNo(false, {
        does: 'Keeps keys, arguments, and the names of clients and users out of the log.',
      }),
    ),
    logfile: ofSupervisor(
      text('', {
        immutable: true,
        does: 'File that the log goes to, relative to `dir`; empty for standard output.',
      }),
    ),
  };
}
