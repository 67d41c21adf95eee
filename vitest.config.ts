import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';

const source = fileURLToPath(new URL('./src', import.meta.url));
const setupFiles = ['test/property-seed.ts', 'test/transport-choice.ts'];

/** `npm run test:slow` runs these, one at a time. `npm test` runs all others, and must take less than ten minutes. */
const SLOW = [
  'test/{installed,oracle,peers,platform}/**/*.test.ts',
  'test/**/*-{drill,fuzz}.test.ts',
  'test/bin/{access,background,cache-config,cache-server,metrics,npm-start,open-files,users}.test.ts',
  'test/clients/{cluster,script}-packages.test.ts',
  'test/proxy/features.test.ts',
  'test/replication/{matrix,redis-cli,slot-feed}.test.ts',
  'test/server/{compaction,downgrader,effects,persistence-crash,replication-replica,stream-applier}.test.ts',
  'test/sim/{mutants,simulation}.test.ts',
  'test/storage/{aof/crash,rdb/loader,rdb/lzf,walk}.test.ts',
  'test/storage/{chain,database,eviction,hash,hash-expiries,list,set,ordered-tree,rdb/feed,snapshot/walk}.test.ts',
];

/**
 * These replace modules or globals, close shared servers, or measure their process, so each gets a process of its own.
 * The other files share processes, because loading the source again for each one would take a quarter of the time.
 */
const ISOLATED = [
  'test/base/buffers.test.ts',
  'test/embedded/faked-timers.test.ts',
  'test/server/blocking.test.ts',
  'test/storage/{arena,register-kernel,without-webassembly}.test.ts',
  'test/testing/examples.test.ts',
  'test/transcripts/transcripts.test.ts',
];

export default defineConfig(({ mode }) => ({
  resolve: {
    // Examples import the package by its name, as its users do; here that is the source.
    alias: [
      { find: /^slotcache$/, replacement: `${source}/public/index.ts` },
      { find: /^slotcache\/(.*)$/, replacement: `${source}/public/$1.ts` },
    ],
  },
  test:
    mode === 'slow' || mode === 'crashes'
      ? { include: SLOW, setupFiles, testTimeout: 600_000, hookTimeout: 600_000, maxWorkers: 1 }
      : {
          setupFiles,
          testTimeout: 60_000,
          hookTimeout: 60_000,
          maxWorkers: 2,
          projects: [
            {
              extends: true,
              test: { name: 'shared', include: ['test/**/*.test.ts'], exclude: [...SLOW, ...ISOLATED], isolate: false },
            },
            { extends: true, test: { name: 'isolated', include: ISOLATED } },
          ],
        },
}));
