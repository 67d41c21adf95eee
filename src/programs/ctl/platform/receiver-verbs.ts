import type { InputOf } from '../../../platform/admin';
import { api } from '../../../platform/api';
import { listing, perform, type PlatformVerb } from './verb';

type Choices = Omit<InputOf<'PUT /receivers/{name}'>, 'url'>;

export const RECEIVER_VERBS: readonly PlatformVerb[] = [
  {
    name: 'receivers list',
    description: 'where alerts are sent, and whether the last message was accepted',
    run: (context) =>
      listing(context, api('GET /receivers'), ({ business, format, lastAttempt, name, origins, severity }) => ({
        name,
        format,
        to: origins.join(' '),
        business: business || 'all',
        severity,
        triedAtMs: lastAttempt?.atMs ?? null,
        result: lastAttempt && (lastAttempt.failures.join('; ') || 'accepted'),
      })),
  },
  {
    name: 'receivers set',
    syntax: '<name>',
    description: 'add or replace a receiver; its URL is read like a password',
    options: [
      [
        '--format <name>',
        'webhook, slack, dingtalk, feishu, wecom, or alertmanager, which may have several URLs (default: webhook)',
      ],
      ['--business <name>', 'send only the alerts of this business'],
      ['--severity <least>', 'critical, warning or info (default: info)'],
      [
        '--auth <scheme>',
        'Bearer, Basic, or sign for DingTalk and Feishu; the token, user:password or secret is read after the URL',
      ],
    ],
    async run(context, [name], { auth, business, format, severity }) {
      const url = await context.password('URL: ');
      const credentials = auth === undefined ? undefined : await context.password('Token, or user:password: ');
      const choices = { auth, business, credentials, format, severity } as Choices;
      const receiver = await context.call('PUT /receivers/{name}', { ...choices, name, url });
      context.show(receiver, `Receiver ${name} is set. Try it with: slotcache receivers test ${name}`);
    },
  },
  {
    name: 'receivers test',
    syntax: '<name>',
    description: 'send a test message',
    run: (context, [name]) =>
      perform(context, api('POST /receivers/{name}/test', { name }), `${name} has accepted the message.`),
  },
  {
    name: 'receivers delete',
    syntax: '<name>',
    description: 'send no more alerts to a receiver',
    run: (context, [name]) =>
      perform(context, api('DELETE /receivers/{name}', { name }), `Receiver ${name} is deleted.`),
  },
];
