// Keyv. It hides errors, so only reading shows whether something was stored.
import assert from 'node:assert/strict';
import KeyvRedis from '@keyv/redis';
import Keyv from 'keyv';

const keyv = new Keyv(new KeyvRedis(process.env.REDIS_URL));
const keys = Array.from({ length: 50 }, (_, i) => `user:${i}`);
const entries = keys.map((key) => ({ key, value: key, ttl: 600_000 }));

await keyv.setMany(entries);
assert.deepEqual(await keyv.getMany(keys), keys);
assert.deepEqual(await keyv.hasMany(['user:1', 'nobody', 'user:2']), [true, false, true]);
await keyv.deleteMany(keys);
assert.deepEqual((await keyv.getMany(keys)).filter(Boolean), []);

await keyv.setMany(entries);
await keyv.clear();
assert.deepEqual((await keyv.getMany(keys)).filter(Boolean), []);
await keyv.disconnect();
