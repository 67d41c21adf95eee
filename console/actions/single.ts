/**
 * The actions that only the console of a single cluster has. On the platform, they are changes of its spec.
 */
import { path } from '../core/paths';
import { argument, control, option } from './action';

export const changeShape = control({
  verb: 'shape',
  title: 'Change shape',
  text: 'Adds or removes groups and replicas. Keys move while the cluster serves.',
  fields: [
    option('groups', 'Groups', { kind: 'number', isRequired: true }),
    option('replicas', 'Replicas of each', { kind: 'number', placeholder: 'as before' }),
  ],
  review: 'change',
  next: (_, { cluster }) => path`#/clusters/${cluster}/slots`,
});

export const setAnySetting = control({
  verb: 'settings set',
  title: 'Change a setting',
  text: 'It may be a setting of the cluster, of all its data nodes or of all its proxies.',
  fields: [
    argument('name', 'Setting', { hint: 'Such as maxmemory-policy.' }),
    argument('value', 'Value'),
    option('server', 'Of the data nodes, if proxies have that name too', { kind: 'check' }),
    option('proxy', 'Of the proxies, if data nodes have that name too', { kind: 'check' }),
  ],
  review: 'change',
});
