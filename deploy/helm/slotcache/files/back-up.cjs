// slotcache writes the dump, and decides which older ones go.
const { spawnSync } = require('node:child_process');

process.exit(spawnSync('slotcache', JSON.parse(process.argv[1]), { stdio: 'inherit' }).status ?? 3);
