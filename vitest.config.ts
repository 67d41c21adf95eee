import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';

const source = fileURLToPath(new URL('./src', import.meta.url));

/** `npm run test:slow` runs these folders, and `npm test` all others. */
const SLOW = ['test/installed/*.test.ts', 'test/peers/*.test.ts'];

export default defineConfig(({ mode }) => ({
  resolve: {
    // Examples import the package by its name, as its users do; here that is the source.
    alias: [
      { find: /^slotcache$/, replacement: `${source}/index.ts` },
      { find: /^slotcache\/(.*)$/, replacement: `${source}/$1/index.ts` },
    ],
  },
  test:
    mode === 'slow'
      ? { include: SLOW, testTimeout: 600_000, hookTimeout: 600_000, maxWorkers: 1 }
      : { include: ['test/**/*.test.ts'], exclude: SLOW, testTimeout: 60_000, hookTimeout: 60_000, maxWorkers: 2 },
}));
