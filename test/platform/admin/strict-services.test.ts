/** Buckets and chat services, imitated with the rules of their documents. */
import { createHash, createHmac, randomBytes } from 'node:crypto';
import dns from 'node:dns';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished, test, vi } from 'vitest';
import { MIB, realWorld } from '../../../src/base';
import { adminSettings } from '../../../src/platform/admin';
import { Delivery } from '../../../src/platform/admin/alerts/delivery';
import { MESSAGES } from '../../../src/platform/admin/alerts/messages';
import type { Receiver } from '../../../src/platform/admin/alerts/receivers';
import { destinationOf } from '../../../src/operations/backup/destinations/settings';
import { makeFolder } from '../../harness/folder';

type Answer = [status: number, body: string | Buffer] | 'lost';
const { signal } = new AbortController();
const hmac = (key: string | Buffer, text: string) => createHmac('sha256', key).update(text).digest();
const sha256 = (data: string | Buffer) => createHash('sha256').update(data).digest('hex');

async function serve(answer: (request: IncomingMessage, url: URL, body: Buffer) => Answer): Promise<number> {
  const server = createServer(async (request, response) => {
    const result = answer(request, new URL(request.url!, 'http://localhost'), await buffer(request));
    if (result === 'lost') response.destroy();
    else response.writeHead(result[0]).end(result[1]);
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

function hasSignature({ headers, method }: IncomingMessage, url: URL, body: Buffer, secret: string): boolean {
  const names = Object.keys(headers)
    .filter((name) => /^(host|content-md5|x-amz-.*)$/.test(name))
    .sort();
  const lines = names.map((name) => `${name}:${String(headers[name])}\n`).join('');
  const request = [method, url.pathname, url.search.slice(1), lines, names.join(';'), sha256(body)].join('\n');
  const time = String(headers['x-amz-date']);
  const key = hmac(hmac(hmac(hmac(`AWS4${secret}`, time.slice(0, 8)), 'us-east-1'), 's3'), 'aws4_request');
  const text = `AWS4-HMAC-SHA256\n${time}\n${time.slice(0, 8)}/us-east-1/s3/aws4_request\n${sha256(request)}`;
  return headers.authorization!.endsWith(`Signature=${hmac(key, text).toString('hex')}`);
}

/** It wants its name in the host, a checksum and a token. Its keys change after each part, and it never answers the end of an upload. */
async function startBucket() {
  const dir = makeFolder();
  const state = { stored: Buffer.alloc(0) as Buffer, parts: null as Buffer[] | null, secret: '', completes: true };
  const renew = () => writeFileSync(join(dir, 'key'), `${(state.secret = randomBytes(8).toString('hex'))}\r\n`);
  const error = (status: number, code: string): Answer => [status, `<Error><Code>${code}</Code></Error>`];
  const port = await serve((request, url, body) => {
    const { headers, method } = request;
    if (!headers.host!.startsWith('safe.')) return error(403, 'SecondLevelDomainForbidden');
    if (headers['x-amz-security-token'] !== state.secret) return error(400, 'ExpiredToken');
    if (!hasSignature(request, url, body, state.secret)) return error(403, 'SignatureDoesNotMatch');
    if (method === 'GET') return [200, url.pathname === '/file' ? state.stored : ''];
    if (url.searchParams.has('uploads')) {
      state.parts = [];
      return [200, '<UploadId>1</UploadId>'];
    }
    if (method === 'PUT') {
      if (headers['content-md5'] !== createHash('md5').update(body).digest('base64'))
        return error(400, 'InvalidRequest');
      if (state.parts === null) state.stored = body;
      else state.parts.push(body);
      renew();
      return [200, ''];
    }
    if (state.parts === null) return error(404, 'NoSuchUpload');
    if (state.completes) state.stored = Buffer.concat(state.parts);
    state.parts = null;
    return 'lost';
  });
  renew();
  const keys = ['access-key', 'secret-key', 'session-token'].flatMap((name) => [
    [`backup-s3-${name}`, 'first'],
    [`backup-s3-${name}-file`, 'key'],
  ]);
  const settings = {
    ...adminSettings().values,
    ...Object.fromEntries(keys),
    dir,
    'backup-destination': 's3://safe',
    'backup-s3-endpoint': `http://localhost:${port}`,
  };
  return {
    state,
    open: (addressing: string) =>
      destinationOf({ world: realWorld(), settings: { ...settings, 'backup-s3-addressing': addressing } }),
  };
}

test('a backup reaches a strict bucket, and an older file does not pass for a lost upload', async () => {
  // Not every resolver knows the names under localhost.
  const { lookup } = dns;
  using _ = vi.spyOn(dns, 'lookup').mockImplementation((_name, ...rest) => lookup('127.0.0.1', ...rest));
  const { open, state } = await startBucket();
  await expect(open('auto').write('file', [], signal)).rejects.toThrow("set 'backup-s3-addressing host'");
  const bucket = open('host');
  for (const bytes of [randomBytes(5), randomBytes(8 * MIB + 1)]) {
    await bucket.write('file', [bytes], signal);
    expect(state.stored.equals(bytes)).toBe(true);
  }
  state.completes = false;
  await expect(bucket.write('file', [randomBytes(8 * MIB + 1)], signal)).rejects.toThrow('NoSuchUpload');
});

test('chat services get their formats and signatures, and a refusal within a 200 is a failure', async () => {
  const port = await serve(({ headers }, { pathname, searchParams: query }, bytes) => {
    const { content, msg_type, msgtype, sign, text, timestamp } = JSON.parse(String(bytes));
    const isText = msgtype === 'text' && text.content.includes('ann tests');
    const isRight = (given: unknown, wanted: Buffer, atMs: number) =>
      given === wanted.toString('base64') &&
      Math.abs(Date.now() - atMs) < 3_600_000 &&
      headers.authorization === undefined;
    const ofDingTalk = isRight(
      query.get('sign'),
      hmac('word', `${query.get('timestamp')}\nword`),
      Number(query.get('timestamp')),
    );
    const ofFeishu = isRight(sign, hmac(`${timestamp}\nword`, ''), 1000 * timestamp);
    const answers: Record<string, object> = {
      '/dingtalk': { errcode: isText && query.get('key') === 'a' ? (ofDingTalk ? 0 : 310_000) : 300_001 },
      '/feishu': { code: msg_type === 'text' && content.text ? (ofFeishu ? 0 : 19_021) : 19_002 },
      '/wecom': isText ? { errcode: 0 } : { errcode: 40_008, errmsg: 'invalid message type' },
      '/other': { code: 200 },
    };
    return [200, JSON.stringify(answers[pathname]) ?? '<html>'];
  });
  const delivery = new Delivery({ world: realWorld(), settings: adminSettings().values } as never, () => false);
  for (const [path, format, authorization, failure] of [
    ['dingtalk', 'dingtalk', 'sign word', ''],
    ['dingtalk', 'dingtalk', 'sign wrong', 'code 310000'],
    ['dingtalk', 'webhook', '', 'code 300001'],
    ['feishu', 'feishu', 'sign word', ''],
    ['feishu', 'slack', '', 'code 19002'],
    ['wecom', 'wecom', '', ''],
    ['wecom', 'feishu', '', 'code 40008: invalid message type'],
    ['other', 'webhook', '', ''],
    ['page', 'webhook', '', ''],
    ['page', 'wecom', '', 'its answer does not confirm the message'],
  ]) {
    const receiver = { format, authorization, urls: [`http://127.0.0.1:${port}/${path}?key=a`] } as unknown as Receiver;
    expect((await delivery.test(receiver, 'ann')).join(), `${format} to ${path}`).toBe(failure);
  }
});

test('a message of many alerts fits into 2,048 bytes, and mentions nobody', () => {
  const alert = {
    labels: { severity: 'warning' },
    summary: `<at user_id="all">${'键'.repeat(400)}`,
    firedAtMs: 1,
    resolvedAtMs: 0,
  };
  const { text } = MESSAGES.wecom.compose(Array(50).fill(alert), 'http://localhost', 1) as {
    text: { content: string };
  };
  expect(Buffer.byteLength(text.content)).toBeLessThanOrEqual(2048);
  expect(text.content).toMatch(/^[^<]*\nand 48 more$/);
});
