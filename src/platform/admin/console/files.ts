/**
 * Serves the files of the console, which the build has put into dist/console. They need no token, and contain no data.
 *
 * The console is a client of the API like cachectl, and has no rights of its own. Besides these files it needs only
 * events.ts, which tells it when to read again.
 */
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { gzipSync } from 'node:zlib';
import { systemReason, packagePath } from '../../../base';
import { Problem } from '../../../operations';
import { RawAnswer } from '../api/answers';

const FILES: ReadonlyMap<string, readonly [name: string, type: string]> = new Map([
  ['/', ['index.html', 'text/html']],
  ['/main.js', ['main.js', 'text/javascript']],
  ['/main.css', ['main.css', 'text/css']],
  ['/icon.svg', ['icon.svg', 'image/svg+xml']],
]);

/** Trusted types without a policy make the browser refuse every string as HTML, such as in `innerHTML`. */
const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
].join('; ');

export class ConsoleFiles {
  private readonly answers = new Map<string, RawAnswer>();

  /** The page finds this word in its `data-mode`. */
  constructor(private readonly mode: 'platform' | 'single' | 'local' = 'platform') {}

  has(path: string): boolean {
    return FILES.has(path);
  }

  async answer(path: string): Promise<RawAnswer> {
    if (!this.answers.has(path)) this.answers.set(path, await load(...FILES.get(path)!, this.mode));
    return this.answers.get(path)!;
  }
}

async function load(name: string, type: string, mode: string): Promise<RawAnswer> {
  const file = await readFile(packagePath('dist', 'console', name)).catch((error: unknown) => {
    throw new Problem('unavailable', `the console's ${name} cannot be read: ${systemReason(error)}`);
  });
  const plain = type === 'text/html' ? String(file).replace('<html', `<html data-mode="${mode}"`) : file;
  const compressed = gzipSync(plain);
  const etag = `W/"${createHash('sha256').update(plain).digest('base64url').slice(0, 22)}"`;
  return new RawAnswer((response) => {
    const { headers } = response.req;
    const isCompressed = /\bgzip\b(?!\s*;\s*q=0(\.0*)?\s*(,|$))/i.test(headers['accept-encoding'] ?? '');
    const isKnown = headers['if-none-match'] === etag;
    response.writeHead(isKnown ? 304 : 200, {
      'content-type': `${type}; charset=utf-8`,
      'content-security-policy': POLICY,
      'referrer-policy': 'no-referrer',
      'cache-control': 'no-cache',
      vary: 'accept-encoding',
      etag,
      ...(isCompressed && { 'content-encoding': 'gzip' }),
    });
    response.end(isKnown ? undefined : isCompressed ? compressed : plain);
  });
}
