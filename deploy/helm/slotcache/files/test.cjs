// Writes and reads a key at the Service, as an application would, and asks a cluster for its verdict.
const { spawnSync } = require('node:child_process');
const { existsSync, readFileSync } = require('node:fs');

const { host, isCluster, port, usesTls } = JSON.parse(process.argv[1]);
const read = (path) => (existsSync(`/secrets/${path}`) ? readFileSync(`/secrets/${path}`, 'utf8').trim() : undefined);
const password = read('password/secret');
const key = `__slotcache:test:${Math.random()}`;
const commands = [...(password ? [['AUTH', password]] : []), ['SET', key, 'works', 'EX', '60'], ['GETDEL', key], ['QUIT']];
// The certificate may have any of the names of the Service.
const tls = { ca: read('tls/ca.crt'), cert: read('tls/tls.crt'), key: read('tls/tls.key'), checkServerIdentity() {} };
const socket = require(usesTls ? 'node:tls' : 'node:net').connect({ host, port, ...tls });

let replies = '';
socket.setTimeout(30_000, () => socket.destroy(new Error('the Service does not answer')));
socket.on('data', (chunk) => (replies += chunk));
socket.on('end', () => {
  const works = replies.includes('\r\nworks\r\n');
  console.log(works ? `${host} has stored and returned a key` : replies);
  const isHealthy = !isCluster || spawnSync('slotcache', ['check'], { stdio: 'inherit' }).status === 0;
  process.exit(works && isHealthy ? 0 : 1);
});
for (const words of commands)
  socket.write(`*${words.length}\r\n${words.map((word) => `$${Buffer.byteLength(word)}\r\n${word}\r\n`).join('')}`);
