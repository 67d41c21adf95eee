/** The estimates of the sampler against loads whose true rates are known. */
import { expect, test } from 'vitest';
import { Random, sum } from '../../../src/base';
import { commands, resolve, shownCommand, type CallSession } from '../../../src/commands';
import { HOT_SAMPLES_MIN, LoadSampler } from '../../../src/parts/sessions';
import { CommandParser, NO_LIMITS, encodeCommand } from '../../../src/resp';

const SESSION = { authenticated: true, name: 'web', connection: { remoteAddress: '10.0.0.1:5' } } as CallSession;

function start() {
  let nowMs = 0;
  let sampled = 0;
  const sampler = new LoadSampler({ monotonicMs: () => nowMs, wallMs: () => nowMs });
  const random = new Random(7);
  const parser = new CommandParser(NO_LIMITS);
  /** Runs one second in which the key `hot` has this share, and returns the number of samples. */
  function second(rate: number, hotShare: number): number {
    const before = sampled;
    for (let i = 0; i < rate; i++) {
      nowMs += 1000 / rate;
      if (--sampler.countdown > 0) continue;
      const bytes = encodeCommand(['GET', random.fraction() < hotShare ? 'hot' : `key:${random.uint32()}`]);
      parser.feed(bytes, 0, bytes.length);
      parser.next();
      sampler.sample(SESSION, 0, resolve(commands, parser)!, parser);
      parser.next();
      sampled++;
    }
    sampler.tick();
    return sampled - before;
  }
  return { sampler, second };
}

test('a key with 30 % of 50 requests a second is hot in each reading, also just after a heavy load', () => {
  const { sampler, second } = start();
  for (let i = 0; i < 3; i++) second(1e6, 0);
  second(50, 0.3);
  for (let reading = 0; reading < 300; reading++) {
    second(50, 0.3);
    const hot = sampler.keys().filter(({ samples }) => samples >= HOT_SAMPLES_MIN);
    expect(hot).toMatchObject([{ name: 'hot', client: 'web', user: 'default' }]);
  }
});

test.each([50, 3000, 1e6])('at %d requests a second the estimates are near the truth, from few samples', (rate) => {
  const { sampler, second } = start();
  const samples = Array.from({ length: 10 }, () => second(rate, 0.3));
  expect(samples[0]).toBeLessThan(500);
  expect(sum(samples.slice(1)) / 9).toBeLessThan(120);
  const keys = sampler.keys();
  expect(Math.abs(sum(keys, ({ requests }) => requests) / rate - 1)).toBeLessThan(0.15);
  expect(Math.abs(keys[0].requests / rate - 0.3)).toBeLessThan(0.08);
});

test.each([
  ['keys *invoice*', 'KEYS *invoice*'],
  ['LRANGE jobs 0 -1', 'LRANGE jobs 0 -1'],
  ['SET session:1 token EX 60', 'SET session:1 ? ? ?'],
  ['MSET a 1 b 2', 'MSET a ? b ?'],
  ['EVAL_RO return"token" 1 a token', 'EVAL_RO ? ? a ?'],
  ['FCALL charge 1 a token', 'FCALL charge ? a ?'],
  ['MIGRATE host 1 a 0 5 AUTH token', 'MIGRATE ? ? a ? ? ? ?'],
  ['config set requirepass token', 'CONFIG SET ? ?'],
  ['unknown token', 'UNKNOWN'],
])('%s is shown as %s', (line, shown) => {
  expect(shownCommand(line.split(' '))).toBe(shown);
});
