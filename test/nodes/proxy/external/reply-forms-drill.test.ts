/**
 * Plays all transcripts in RESP3 through a proxy whose Redis has no HELLO. Each reply must be that of the transcript,
 * or the one that the same version of Redis gives in RESP3.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { realWorld } from '../../../../src/base';
import { networkOf } from '../../../../src/net';
import { ProxyNode, proxySettings } from '../../../../src/nodes/proxy';
import { adaptedDial } from '../../../../src/nodes/proxy/external/adapted-dial';
import { freePort } from '../../../harness/ports';
import { until } from '../../../harness/until';
import { startRedis, without } from '../../../parts/external/servers';
import { oracleVersion } from '../../../compatibility/oracle/oracle-stage';
import { infoOf, stopAll, type Peer } from '../../server/replicas';
import { compareCase, isPlayedOn, playCase } from '../../../compatibility/transcripts/play';
import type { StageSession } from '../../../compatibility/transcripts/session';
import { TcpStage } from '../../../compatibility/transcripts/tcp-stage';
import { parseTranscript, type Case } from '../../../compatibility/transcripts/transcript';

const FOLDER = `${import.meta.dirname}/../../../compatibility/transcripts`;
/** Tracking needs RESP3, and the other transcript is about the files of a server. */
const LEFT_OUT = ['tracking.txt', 'persistence.txt'];
/** RESP2 does not show these types in the result of a script. */
const TYPED_RESULT = /setresp\(3\)|\b(?:map|set|double|big_number|verbatim_string) ?=/;

class RedisStage extends TcpStage {
  private proxy!: ProxyNode;
  private redis!: Peer;

  constructor() {
    super('proxy single RESP3', '127.0.0.1', 0, 3);
  }

  async start(missing: readonly string[]): Promise<void> {
    const settings = proxySettings();
    const world = realWorld();
    this.redis = await startRedis({ settings: without(...missing) });
    this.port = freePort();
    settings.assign({ port: this.port, bind: this.host, 'enable-debug-command': 'yes', 'server-settings': '*' });
    settings.set('group', ['1', `${this.host}:${this.redis.port}`], 'file');
    this.proxy = new ProxyNode(world, settings, adaptedDial({ settings }, networkOf(world).connect));
    await this.proxy.start();
  }

  override async open(): Promise<StageSession> {
    const isDelivered = async () => {
      await this.redis.say('PING');
      const blocked = Number(await infoOf(this.redis, 'blocked_clients'));
      return [...this.proxy.sessions.values()].filter((session) => session.blocked !== null).length <= blocked;
    };
    return Object.assign(await super.open(), { delivered: () => until(isDelivered) });
  }

  override close(): Promise<void> {
    return this.proxy.stop();
  }
}

describe.skipIf(oracleVersion === null)('replies of a server without RESP3', () => {
  const converted = new RedisStage();
  const native = new RedisStage();
  beforeAll(async () => void (await Promise.all([converted.start(['HELLO']), native.start([])])));
  afterAll(async () => {
    await Promise.all([converted.close(), native.close()]);
    await stopAll();
  });

  async function check(block: Case): Promise<void> {
    const [replies, wanted] = await Promise.all([playCase(converted, block), playCase(native, block)]);
    for (const [i, step] of block.steps.entries()) {
      const { actual, expected } = compareCase(converted, { ...block, steps: [step] }, [replies[i]]);
      if (actual !== expected && !TYPED_RESULT.test(step.line))
        expect.soft(formIn(replies[i]), `line ${step.lineNumber}: ${step.line}`).toBe(formIn(wanted[i]));
    }
  }

  test.each(readdirSync(FOLDER).filter((file) => file.endsWith('.txt') && !LEFT_OUT.includes(file)))(
    '%s',
    async (file) => {
      for (const block of parseTranscript(readFileSync(`${FOLDER}/${file}`, 'utf8'), file))
        if (typeof block !== 'string' && isPlayedOn(converted, block.conditions)) await check(block);
    },
  );
});

/** Two servers differ in their times, and in the order of a set. */
function formIn(reply: string | null): string | undefined {
  return reply?.replaceAll(/\(integer\) \d+/g, '(integer)').replaceAll(/~ ".*/g, '~');
}
