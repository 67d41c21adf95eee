/**
 * Plays every transcript on every stage, or on three stages in the quick run. With UPDATE=1, it writes the replies of
 * every transcript anew from the oracle instead.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { afterAll, describe, expect, test } from 'vitest';
import { OracleStage } from '../oracle/oracle-stage';
import { IS_FULL_RUN, rounds } from '../../rounds';
import { NamedOracleStage } from './named-oracle';
import { ProxyStage, ServerStage } from './our-stages';
import { adoptReplies, compareCase, isPlayedOn, playCase } from './play';
import { allStages } from './stages';
import { namedOracle, parseTranscript, printTranscript, type Case } from './transcript';
import type { Stage } from './session';

/** In the quick run these stages play all transcripts, and the others divide the transcripts among themselves. */
const MAIN_STAGES = ['in-process', 'proxy sharded RESP2'];

const stages = allStages();
/** The gate plays this file once with each transport, which changes nothing for the stages without our sockets. */
const isRepeated = !IS_FULL_RUN && process.env.SLOTCACHE_TRANSPORT === 'native';
const played = stages.filter((stage) => !isRepeated || stage instanceof ServerStage || stage instanceof ProxyStage);
/** The replies of these stages become the expected ones when a transcript that names no oracle is updated. */
const usualOracles = [new OracleStage(2), new OracleStage(3)];
const namedOracles: NamedOracleStage[] = [];

const files = readdirSync(import.meta.dirname).filter((name) => name.endsWith('.txt'));
const transcripts = files.map((file) => {
  const text = readFileSync(`${import.meta.dirname}/${file}`, 'utf8');
  return { file, text, blocks: parseTranscript(text, file), oracles: oraclesOf(text) };
});

afterAll(async () => {
  await Promise.all([...stages, ...usualOracles, ...namedOracles].map((stage) => stage.close()));
});

if (process.env.UPDATE) {
  describe.each(transcripts)('$file', ({ file, text, blocks, oracles: [resp2, resp3] }) => {
    test.skipIf(resp2.skipped !== null)('is updated from the oracle', async () => {
      for (const block of blocks) {
        if (typeof block === 'string') continue;
        adoptReplies(block, await ask(resp2, block), resp3 && (await ask(resp3, block)));
      }
      const written = printTranscript(blocks);
      if (written !== text) writeFileSync(`${import.meta.dirname}/${file}`, written);
    });
  });
} else {
  test('each transcript prints exactly as it was read', () => {
    const changed = transcripts.filter(({ text, blocks }) => printTranscript(blocks) !== text);
    expect(changed.map(({ file }) => file)).toEqual([]);
  });

  describe.each([...played, ...rounds([], namedOracles)])('$name', (stage) => {
    for (const { file, blocks } of playedOn(stage)) {
      const cases = blocks
        .filter((block) => typeof block !== 'string')
        .filter(({ conditions }) => isPlayedOn(stage, conditions));
      if (cases.length === 0) continue;
      describe(file, () => {
        for (const block of cases) {
          test.skipIf(stage.skipped !== null)(block.title, async () => {
            const { expected, actual } = compareCase(stage, block, await playCase(stage, block));
            expect(actual).toBe(expected);
          });
        }
      });
    }
  });
}

function oraclesOf(text: string): Stage[] {
  const named = namedOracle(text);
  if (named === null) return usualOracles;
  return named.protocols.map((protocol) => {
    const known = namedOracles.find((stage) => stage.oracleName === named.name && stage.protocol === protocol);
    const stage = known ?? new NamedOracleStage(protocol, named.name);
    if (known === undefined) namedOracles.push(stage);
    return stage;
  });
}

function playedOn(stage: Stage): typeof transcripts {
  if (stage.oracleName !== undefined) return transcripts.filter(({ oracles }) => oracles.includes(stage));
  return rounds(shareOf(stage), transcripts);
}

/** The transcripts that a stage plays in the quick run. */
function shareOf(stage: Stage): typeof transcripts {
  const others = stages.filter(({ name }) => !MAIN_STAGES.includes(name));
  return transcripts.filter((_, i) => !others.includes(stage) || others[i % others.length] === stage);
}

async function ask(oracle: Stage, block: Case): Promise<(string | null)[]> {
  return isPlayedOn(oracle, block.conditions) ? playCase(oracle, block) : block.steps.map(() => null);
}
