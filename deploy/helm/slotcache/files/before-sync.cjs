// This runs before a rendered chart is applied. Such a chart cannot look the record of its release up, so the pod mounts it.
const { spawnSync } = require('node:child_process');
const { existsSync, readFileSync } = require('node:fs');

const { folder, record, rules, steps } = JSON.parse(process.argv[1]);
const stored = (name) => (existsSync(`${folder}/${name}`) ? readFileSync(`${folder}/${name}`, 'utf8') : null);
// The record of an older chart lacks clusterClients.
const before = (name) => stored(name) ?? (name === 'clusterClients' && stored('groups') !== null ? 'false' : null);
const changes = (name) => before(name) !== null && before(name) !== (record[name] ?? '');

for (const [remedy, ...names] of rules) {
  const name = names.find(changes);
  if (name === undefined) continue;
  console.error(`${name} cannot change from "${before(name)}" to "${record[name] ?? ''}": ${remedy}`);
  process.exit(1);
}
// A sync that was stopped after this hook has changed the cluster, but not the record.
function hasOtherShape() {
  if (stored('groups') === null) return false;
  const { status, stdout } = spawnSync('slotcache', ['shape', '--json'], { encoding: 'utf8' });
  return status === 0 && ['groups', 'replicas'].some((name) => String(JSON.parse(stdout)[name]) !== record[name]);
}
// Neither the first sync nor one that repairs the config servers may wait for them.
if (['groups', 'replicas', 'databases', 'clusterSettings'].some(changes) || hasOtherShape()) {
  for (const step of steps) {
    const { status } = spawnSync('slotcache', step.split(' '), { stdio: 'inherit' });
    if (status !== 0) process.exit(status ?? 3);
  }
}
