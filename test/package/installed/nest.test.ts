/**
 * The installed package in two instances of a real NestJS application: behind its cache module, and as a provider.
 */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Child } from '../../harness/child';
import { freePort } from '../../harness/ports';
import { until } from '../../harness/until';
import { emptyProject, install, pack, run } from './project';

const PACKAGES = [
  ...['core', 'common', 'platform-express'].map((name) => `@nestjs/${name}@12`),
  ...'@nestjs/cache-manager@12 cache-manager@7 keyv@5 reflect-metadata rxjs@7 typescript@6 @types/node@20'.split(' '),
];
const COMPILER_OPTIONS = { module: 'nodenext', strict: true, skipLibCheck: true, experimentalDecorators: true };
const APPLICATION = `
  import { CacheInterceptor, CacheModule } from '@nestjs/cache-manager';
  import { Controller, Delete, Get, Inject, Module, Param, UseInterceptors } from '@nestjs/common';
  import { NestFactory } from '@nestjs/core';
  import Keyv from 'keyv';
  import { keyvStore, openCache, type SharedCache } from 'slotcache/cache';

  const open = () => openCache({ project: 'nest', private: false, name: 'app', ttlMs: 600_000, lingerMs: 1 });
  const loaded = () => ({ port: Number(process.env.PORT) });

  @Controller()
  class Users {
    constructor(@Inject('cache') private readonly cache: SharedCache<object>) {}

    @Get('page') @UseInterceptors(CacheInterceptor)
    page() { return loaded(); }

    @Get('users/:id')
    user(@Param('id') id: string) { return this.cache.fetch(id, loaded, { tags: ['users'] }); }

    @Delete('users')
    forget() { return this.cache.invalidate('users'); }
  }

  @Module({
    imports: [CacheModule.registerAsync({ useFactory: async () => ({ stores: [new Keyv({ store: keyvStore(await open()) })] }) })],
    providers: [{ provide: 'cache', useFactory: open }],
    controllers: [Users],
  })
  class App {}

  await (await NestFactory.create(App)).listen(Number(process.env.PORT), '127.0.0.1');`;

test('two instances share responses, values and invalidations', async () => {
  const project = emptyProject();
  onTestFinished(() => rmSync(project, { recursive: true, force: true }));
  await install(project, await pack(project), '--ignore-scripts', ...PACKAGES);
  writeFileSync(join(project, 'app.mts'), APPLICATION);
  const compilerOptions = { ...COMPILER_OPTIONS, types: ['node'], emitDecoratorMetadata: true };
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions, files: ['app.mts'] }));
  await run(project, 'npx', 'tsc');
  const [a, b] = [freePort(), freePort()];
  const ask = (port: number, path: string, method = 'GET') => fetch(`http://127.0.0.1:${port}${path}`, { method });
  const loaderOf = async (port: number, path: string) => JSON.parse(await (await ask(port, path)).text()).port;
  for (const port of [a, b]) {
    const app = new Child(['env', `SLOTCACHE_DIR=${project}`, `PORT=${port}`, process.execPath, 'app.mjs'], {
      cwd: project,
    });
    onTestFinished(() => app.end());
    await until(() => ask(port, '/none').then(Boolean, () => false));
  }
  expect([await loaderOf(a, '/page'), await loaderOf(a, '/users/7')]).toEqual([a, a]);
  expect([await loaderOf(b, '/users/7'), await loaderOf(b, '/page')]).toEqual([a, a]);
  await ask(a, '/users', 'DELETE');
  expect([await loaderOf(b, '/users/7'), await loaderOf(a, '/users/7')]).toEqual([b, b]);
});
