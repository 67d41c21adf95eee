/**
 * A short version of the replication matrix. In three formations, our servers and redis-servers follow each
 * other in all four combinations, and sibling replicas follow the promoted one. It runs the most important
 * phases with few writes. `npm run drill -- replicas` runs all formations and phases for longer.
 */
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { build, ROOT } from '../../harness/daemon';
import { ourTarget } from '../../drill/server-process';
import { oracleVersion, SEED } from '../../compatibility/oracle/oracle-stage';
import { rounds } from '../../rounds';
import { FORMATIONS, playMatrix, type PhaseName } from './matrix';

const ours = ourTarget(join(ROOT, 'dist/bin/cache-server.js'));
const NAMES = rounds(['ours→redis→ours'], ['redis→ours', 'ours→redis→ours', 'ours→ours+redis']);
const WRITE_MS = 100;
/** Servers start slowly on a busy machine. */
const PATIENCE_MS = 180_000;
const PHASES: readonly PhaseName[] = [
  'first sync',
  'the link is cut within a command',
  'more is written than the backlog keeps',
  'a replica saves, ends and restarts',
  'roles are reversed',
];

beforeAll(build);

describe('after each phase all servers have the same data, with as many syncs as between redis-servers', () => {
  for (const formation of FORMATIONS.filter(({ name }) => NAMES.includes(name))) {
    const needsRedis = formation.areOurs.includes(false);
    const played = needsRedis && oracleVersion === null ? test.skip : test.concurrent;
    const play = async (): Promise<void> => {
      const phases = rounds(PHASES.slice(0, 1), PHASES);
      const problems = await playMatrix(formation, ours, { seed: SEED, writeMs: WRITE_MS, phases });
      expect(problems).toEqual([]);
    };
    played(formation.name, play, PATIENCE_MS);
  }
});
