/**
 * The actions for hosts.
 */
import { path } from '../core/paths';
import { argument, given, option, type Action } from './action';

const HOST = argument('host', 'Host', { choices: 'hosts' });

export const addHost: Action = {
  verb: 'hosts add',
  title: 'Add host',
  text: 'Makes the token with which cache-agent joins. It is valid once, for a day, and shown only now.',
  role: 'admin',
  fields: [
    argument('name', 'Name'),
    argument('zone', 'Zone'),
    option('business', 'Business', { placeholder: 'shared' }),
  ],
  request: (values) => ['POST /hosts', given(values)],
  result: ({ token }: { token: string }) => `cache-agent --admin ADMIN_URL --bind HOST_ADDRESS --join-token ${token}`,
};

export const labelHost: Action = {
  verb: 'hosts label',
  title: 'Change business of host',
  text: 'Only clusters of that business may then use it. It must be empty.',
  role: 'admin',
  fields: [HOST, argument('business', 'Business')],
  request: ({ business, host }) => [path`PATCH /hosts/${host}`, { business }],
};

export const cordonHost: Action = {
  verb: 'hosts cordon',
  title: 'Cordon host',
  text: 'It gets no new nodes. Those that it has go on.',
  role: 'admin',
  fields: [HOST],
  request: ({ host }) => [path`PATCH /hosts/${host}`, { isCordoned: true }],
};

export const uncordonHost: Action = {
  verb: 'hosts uncordon',
  title: 'Uncordon host',
  text: 'It may get new nodes again.',
  role: 'admin',
  fields: [HOST],
  request: ({ host }) => [path`PATCH /hosts/${host}`, { isCordoned: false }],
};

export const removeHost: Action = {
  verb: 'hosts remove',
  title: 'Remove host',
  text: 'Forgets an empty host, and refuses its agent.',
  role: 'admin',
  fields: [HOST],
  confirm: 'host',
  request: ({ host }) => [path`DELETE /hosts/${host}`],
  next: () => '#/hosts',
};
