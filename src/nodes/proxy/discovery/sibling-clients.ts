/**
 * How CLIENT LIST and CLIENT KILL reach the other proxies of a cluster: by PROXY CLIENTS, over a connection for that one question.
 *
 * The proxy of the client has checked its rights. Proxies cannot log in at each other, so the question is signed with the password
 * that they have for the cluster and that no application has. A proxy that does not answer in time is left out.
 */
import { createHmac, timingSafeEqual } from 'node:crypto';
import * as v from 'valibot';
import { ascii, jsonOrNull } from '../../../base';
import { NO_AUTH } from '../../../commands';
import { addressOf } from '../../../net';
import { ConfigConnection } from '../../../parts/views';
import type { LocalCall } from '../commands/local-call';
import type { ProxyNode } from '../proxy-node';
import { ownPorts, siblingProof } from './card';
import { connectorToSibling } from './sibling-link';

const ANSWER_MS_MAX = 2000;
const QUESTION = v.tupleWithRest([v.picklist(['LIST', 'KILL'])], v.string());
/** The replies are those of the workers, with one character per byte. */
const ANSWER = v.object({ id: v.string(), replies: v.array(v.string()) });

/** @param words those after CLIENT, with one character per byte */
export async function askSiblings(node: ProxyNode, words: readonly string[]): Promise<Uint8Array[]> {
  const question = JSON.stringify(words);
  const { tls } = ownPorts(node);
  const ask = async (address: string) => {
    // An address does not tell whether its port is for TLS.
    const usesTls = addressOf(address).port === tls;
    const answer = await askSibling(node, address, usesTls, question);
    return answer === 'failed' && tls !== 0 ? askSibling(node, address, !usesTls, question) : answer;
  };
  const addresses = await node.siblings.addresses();
  const answers = await Promise.all(addresses.map(ask));
  for (const [i, answer] of answers.entries())
    if (typeof answer === 'string' && words[0] === 'KILL')
      node.world.log('warning', `CLIENT KILL has not reached the proxy ${addresses[i]}`);
  // The lists may name a proxy under two addresses, and this one too.
  const others = answers.flatMap((each) => (typeof each === 'string' || each.id === node.siblings.ownId ? [] : each));
  const byId = Map.groupBy(others, ({ id }) => id);
  return [...byId.values()]
    .flatMap((all) => (words[0] === 'KILL' ? all : [all[0]]))
    .flatMap(({ replies }) => replies.map(ascii));
}

/** The handler of PROXY CLIENTS. */
export function answerSibling(call: LocalCall): void {
  const { node, reply, session } = call;
  const question = call.text(3);
  const [signature, askerId] = [call.byteStringsFrom(2)[0], call.shortText(4)];
  const expected = signatureOf(node, question);
  if (signature.length !== expected.length || !timingSafeEqual(ascii(signature), ascii(expected)))
    return reply.error(session.authenticated ? 'ERR only the proxies of this cluster can ask this' : NO_AUTH);
  const words = jsonOrNull(QUESTION, question);
  if (words === null) return call.syntaxError();
  const answer = (replies: string[]): string => JSON.stringify({ id: node.siblings.ownId, replies });
  if (askerId === node.siblings.ownId) return reply.text(answer([]));
  if (!session.passesBarrier()) return;
  session.noteSibling();
  session.beginTask();
  node.workers.askAll('command', ['CLIENT', ...words], (replies) =>
    session.endTask((writer) => writer.text(answer(replies.filter(Boolean)))),
  );
}

function askSibling(node: ProxyNode, address: string, usesTls: boolean, question: string) {
  const { promise, resolve } = Promise.withResolvers<v.InferOutput<typeof ANSWER> | 'failed' | 'silent'>();
  const words = ['PROXY', 'CLIENTS', signatureOf(node, question), question, node.siblings.ownId];
  const connection = new ConfigConnection(addressOf(address), {
    opened: () => connection.send(words, (answer) => resolve(jsonOrNull(ANSWER, String(answer)) ?? 'failed')),
    pushed: () => undefined,
    lost: () => resolve('failed'),
  });
  const cancel = node.world.timers.after(ANSWER_MS_MAX, () => resolve('silent'));
  try {
    connection.begin(connectorToSibling(node, usesTls));
  } catch {
    resolve('failed');
  }
  return promise.finally(() => {
    cancel();
    connection.close();
  });
}

function signatureOf(node: ProxyNode, question: string): string {
  const { values } = node.settings;
  const secret = values['config-password'] || values['server-password'];
  return createHmac('sha256', `${siblingProof(node)} ${secret}`)
    .update(question)
    .digest('hex');
}
