/**
 * A gateway with tenants, a limit, a loader and a middleware of its own.
 */
import { connect, keyPrefix, rateLimit, readThrough, startGateway, startServer } from 'slotcache';

const server = await startServer();
const gateway = await startGateway({
  servers: [server.url],
  use: [
    (command, next) => (command.name === 'WHOAMI' ? command.user : next(command)),
    rateLimit({ perSecond: 1000 }),
    keyPrefix(({ user }) => `${user}:`),
    readThrough({ load: async (key) => `loaded ${key}`, ttlMs: 60_000 }),
  ],
  settings: { user: ['ada', 'on', '>secret', '~*', '&*', '+@all'] },
});

const ada = await connect(`redis://ada:secret@127.0.0.1:${gateway.port}`);
console.log(await ada.command('WHOAMI'));
console.log(await ada.command('GET', 'profile'));
console.log(await ada.command('KEYS', '*'));

await ada.close();
await gateway.stop();
await server.stop();

// prints:
// ada
// loaded ada:profile
// [ 'profile' ]
