/**
 * `npm version 1.2.3 --no-git-tag-version` sets the version in package.json and in the lock file, and then runs this for
 * all other places. A sentence about a version stays as it is, and so does the version that a benchmark has measured.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';

const { npm_old_version: former, npm_new_version: version } = process.env;
if (former === undefined || version === undefined) {
  console.error('Usage: npm version 1.2.3 --no-git-tag-version');
  process.exit(2);
}

/** In the manual, the version follows one of these where it names the tarball, the image or a release of the platform. */
const IN_COMMANDS = 'slotcache[-:]|image\\.tag=|releases/|--release ';
const formerPattern = former.replaceAll(/[.+]/g, '\\$&');
const pages = readdirSync('docs', { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.md'));

replaceAfter("VERSION = '", 'src/base/version.ts');
replaceAfter('^(?:version|appVersion): ', 'deploy/helm/slotcache/Chart.yaml');
for (const page of ['README.md', ...pages.map((name) => `docs/${name}`)]) replaceAfter(IN_COMMANDS, page);
// The section of a release candidate goes on to become that of its release.
const title = former.includes('-') ? `${formerPattern}(?: - .*)?` : 'Unreleased';
const today = new Date().toISOString().slice(0, 10);
if (!replace(new RegExp(`^## ${title}$`, 'm'), `## ${version} - ${today}`, 'CHANGELOG.md'))
  console.error(`CHANGELOG.md has no section for ${version} yet. Write one.`);

function replaceAfter(before, file) {
  replace(new RegExp(`(?<=${before})${formerPattern}(?!\\d)`, 'gm'), version, file);
}

/** Returns whether the file has changed. */
function replace(pattern, replacement, file) {
  const text = readFileSync(file, 'utf8');
  const changed = text.replace(pattern, replacement);
  if (changed === text) return false;
  writeFileSync(file, changed);
  console.log(file);
  return true;
}
