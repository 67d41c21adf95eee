import { runInNewContext } from 'node:vm';
import { buildSync } from 'esbuild';
import { expect, test } from 'vitest';
import { build, ROOT } from '../harness/daemon';

test.each([
  ['slotOf', 'slots', "slotOf('{123456789}é')", 0xcbf43926 % 1024],
  ['encodeCommand', 'resp', "new TextDecoder().decode(encodeCommand(['é', 10]))", '*2\r\n$2\r\né\r\n$2\r\n10\r\n'],
])('%s bundles alone, and needs nothing of Node', (name, module, call, result) => {
  build();
  const { outputFiles } = buildSync({
    stdin: {
      contents: `import { ${name} } from 'slotcache/${module}'; globalThis.result = ${call};`,
      resolveDir: ROOT,
    },
    // The paths of tsconfig.json lead to the source.
    tsconfigRaw: {},
    bundle: true,
    minify: true,
    write: false,
    // It would warn of `import.meta` in the chunks that it then leaves out.
    logLevel: 'error',
  });
  expect(outputFiles[0].contents.length).toBeLessThan(5000);
  expect(runInNewContext(`${outputFiles[0].text}; result`, { TextEncoder, TextDecoder })).toBe(result);
});
