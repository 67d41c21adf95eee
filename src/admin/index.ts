/**
 * admin: the daemon that places, deploys, scales and watches clusters through the agents of their hosts.
 */
export { adminSettings, type AdminSettings } from './settings';
