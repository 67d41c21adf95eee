/**
 * The frameworks of the test, and the commands that run their programs. A program gets nothing but REDIS_URL.
 * SLOTCACHE_PYTHON names a Python with the packages from conda-forge. .ci/release installs those and Debian's.
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import type { DatabaseMode } from '../../../src/slots';

export type Command = readonly string[];

const PYTHON = process.env['SLOTCACHE_PYTHON'] ?? 'python3';
const DEBIAN_PYTHON = '/usr/bin/python3';
const PHP = ['php', '-d', 'zend.assertions=1'];
const NODE = process.execPath;

const queue = (file: string) => join(import.meta.dirname, 'queues', file);
const library = (file: string) => join(import.meta.dirname, 'libraries', file);

export interface QueueFramework {
  readonly name: string;
  /** Reads the numbers of jobs from its input, and prints `accepted <number>` or `refused <number> <error>` for each. */
  readonly producer: Command;
  /** Appends the number of each job to the file `done`. */
  readonly worker: Command;
}

export const QUEUES: readonly QueueFramework[] = [
  {
    name: 'Celery',
    producer: [PYTHON, queue('celery_jobs.py')],
    worker: [PYTHON, '-m', 'celery', '--app', 'celery_jobs', 'worker', '--concurrency', '2'],
  },
  { name: 'RQ', producer: [PYTHON, queue('rq_jobs.py')], worker: [PYTHON, '-m', 'rq.cli', 'worker'] },
  {
    name: 'Sidekiq',
    producer: ['ruby', queue('sidekiq_jobs.rb')],
    worker: ['sidekiq', '--require', queue('sidekiq_jobs.rb'), '--queue', 'default', '--queue', 'mailers'],
  },
  {
    name: 'Laravel',
    producer: [...PHP, queue('laravel_jobs.php')],
    worker: [...PHP, queue('laravel_jobs.php'), 'work'],
  },
  { name: 'Bull', producer: [NODE, queue('bull-jobs.mjs')], worker: [NODE, queue('bull-jobs.mjs'), 'work'] },
  {
    name: 'Huey',
    producer: [PYTHON, queue('huey_jobs.py')],
    worker: [PYTHON, '-m', 'huey.bin.huey_consumer', 'huey_jobs.huey'],
  },
];

/** Programs that check a library in an empty database of this mode, and exit with 0 if all is well. */
export const LIBRARIES: readonly { name: string; mode: DatabaseMode; command: Command }[] = [
  { name: 'Django cache', mode: 'split', command: [PYTHON, library('django_cache.py')] },
  { name: 'redis-py', mode: 'split', command: [PYTHON, library('redis_py.py')] },
  { name: 'redis-py client-side cache', mode: 'split', command: [PYTHON, library('redis_py_cache.py')] },
  { name: 'cacheops', mode: 'whole', command: [DEBIAN_PYTHON, library('django_cacheops.py')] },
  { name: 'channels_redis', mode: 'whole', command: [DEBIAN_PYTHON, library('django_channels.py')] },
  { name: 'ActiveSupport', mode: 'spread', command: ['ruby', library('active_support.rb')] },
  { name: 'phpredis', mode: 'split', command: [...PHP, library('phpredis.php')] },
  { name: 'Symfony', mode: 'split', command: [...PHP, library('symfony.php')] },
  { name: 'Laravel cache', mode: 'split', command: [...PHP, library('laravel_cache.php')] },
  { name: 'Laravel funnel', mode: 'whole', command: [...PHP, library('laravel_funnel.php')] },
  { name: 'Keyv', mode: 'split', command: [NODE, library('keyv.mjs')] },
];

export function environmentFor(url: string): NodeJS.ProcessEnv {
  return { ...process.env, REDIS_URL: url, RQ_REDIS_URL: url, PYTHONPATH: queue('.'), PYTHONDONTWRITEBYTECODE: '1' };
}

/** Says what is not installed; null if everything is. */
export function missingFrameworks(): string | null {
  const symfony = ['Cache', 'Lock', 'Messenger/Bridge/Redis'].map((part) => `Symfony/Component/${part}`);
  const failed = [
    [PYTHON, '-c', 'import celery, django_redis, huey, redis.cache, rq'],
    [DEBIAN_PYTHON, '-c', 'import channels_redis, importlib.util; assert importlib.util.find_spec("cacheops")'],
    ['ruby', '-e', 'require "sidekiq"; require "active_support"'],
    ['php', '--ri', 'redis'],
    ...['Illuminate', ...symfony].map((folder) => ['php', '-r', `require "${folder}/autoload.php";`]),
  ].find(([program, ...args]) => spawnSync(program, args).status !== 0);
  return failed === undefined
    ? null
    : `frameworks are missing (see .ci/release), because this fails: ${failed.join(' ')}`;
}
