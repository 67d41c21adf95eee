/**
 * Bundles console/ into dist/console, with the licences of the libraries that the bundle contains.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { buildSync } from 'esbuild';

const OUT = 'dist/console';

export function buildConsole() {
  const { metafile } = buildSync({
    entryPoints: ['console/main.tsx', 'console/main.css'],
    outdir: OUT,
    bundle: true,
    minify: true,
    format: 'esm',
    target: 'es2022',
    metafile: true,
    logLevel: 'warning',
  });
  for (const name of ['index.html', 'icon.svg']) writeFileSync(`${OUT}/${name}`, readFileSync(`console/${name}`));
  const folders = Object.keys(metafile.inputs).flatMap(
    (path) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? [],
  );
  const licences = [...new Set(folders)].map(
    (folder) => `${folder.split('node_modules/').at(-1)}\n\n${readFileSync(`${folder}/LICENSE`, 'utf8')}`,
  );
  writeFileSync(`${OUT}/LICENSES.txt`, licences.join('\n\n'));
}
