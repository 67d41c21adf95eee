/**
 * Compiles the Go and Java programs of a drill. The Go libraries are those of Debian, and SLOTCACHE_JEDIS is the class path of
 * Jedis.
 */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { makeFolder } from '../harness/folder';

const { SLOTCACHE_JEDIS = '' } = process.env;

/** Returns the commands that run client.go and Client.java of this folder. */
export function compileClients(sources: string): Record<'go' | 'java', readonly string[]> {
  const built = makeFolder();
  const env = { ...process.env, GO111MODULE: 'off', GOPATH: '/usr/share/gocode' };
  execFileSync('go', ['build', '-o', built, join(sources, 'client.go')], { env });
  execFileSync('javac', ['-proc:none', '-cp', SLOTCACHE_JEDIS, '-d', built, join(sources, 'Client.java')]);
  return {
    go: [join(built, 'client')],
    java: ['java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', `${built}:${SLOTCACHE_JEDIS}`, 'Client'],
  };
}
