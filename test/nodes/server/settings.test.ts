/**
 * The settings of the data node: complete, documented, and able to read a redis.conf with every directive.
 */
import { describe, expect, it } from 'vitest';
import { loadSettingsText } from '../../harness/settings-text';
import { rewriteSettingsText } from '../../../src/base/settings/rewrite';
import { type SettingsTable } from '../../../src/base';
import { SERVER_DIRECTIVES, SERVER_SETTINGS, serverSettings } from '../../../src/nodes/server/settings';

const reader = { readFile: (): string => '', readStdin: (): string => '' };

describe('settings of the data node', () => {
  it('have a description', () => {
    for (const { traits } of Object.values(SERVER_SETTINGS)) expect(traits.does).toMatch(/^[A-Z0-9].+\.$/);
  });

  it('accept every default, under every name, in the form of a settings file', () => {
    const settings = serverSettings();
    const before = settings.match(['*']);
    const table: SettingsTable = settings.table;
    const lines = Object.entries(table).flatMap(([name, setting]) =>
      setting.lines(setting.initial, setting.initial).map((line) => `${name} ${line.words}`),
    );
    const file = lines.join('\n');
    loadSettingsText(settings, file, reader);
    expect(settings.match(['*'])).toEqual(before);
    expect(settings.inertInUse()).toEqual([]);
    expect(rewriteSettingsText(settings, file)).toBe(`${file}\n`);
  });

  it('list the changed settings without effect', () => {
    const settings = serverSettings();
    loadSettingsText(
      settings,
      'appendonly yes\nrdb-del-sync-files yes\nmaxmemory 1gb\ndaemonize no\nslaveof host 1',
      reader,
    );
    expect(settings.inertInUse()).toEqual(['rdb-del-sync-files']);
  });

  it('refuse directives that users rely on, and ignore those that Redis ignores', () => {
    const load = (text: string) => () =>
      loadSettingsText(serverSettings(), text, reader, { directives: SERVER_DIRECTIVES });
    expect(load('unixsocketgroup a')).toThrow('unixsocketgroup is not supported by this server');
    expect(load('loadmodule x.so')).toThrow('loadmodule is not supported');
    expect(load('user a on')).not.toThrow();
    expect(load('list-max-ziplist-value 64')).not.toThrow();
    expect(load('list-max-ziplist-value')).toThrow('Bad directive');
  });

  it('accept the modules of Redis 8, and warn of those that are not built in', () => {
    const warnings: string[] = [];
    const load = (text: string): void =>
      loadSettingsText(serverSettings(), text, reader, {
        directives: SERVER_DIRECTIVES,
        warn: (line) => warnings.push(line),
      });
    for (const name of ['redisbloom', 'redisearch', 'rejson', 'redistimeseries'])
      load(`loadmodule ./modules/${name}.so`);
    load('search-workers 4\nts-compaction-policy ""\ncf-bucket-size 2');
    expect(warnings).toEqual([expect.stringContaining('redisearch.so'), expect.stringContaining('redistimeseries.so')]);
    expect(() => load('loadmodule redisbloom.so ERROR_RATE 0.001')).toThrow('bf-error-rate');
  });

  it('accept directives of other versions if ignoring them is harmless', () => {
    const load = (text: string) => {
      const settings = serverSettings();
      loadSettingsText(settings, text, reader, { directives: SERVER_DIRECTIVES });
      return settings;
    };
    const settings = load(
      [
        'primaryauth secret',
        'commandlog-execution-slower-than 5',
        'hide-user-data-from-log yes',
        'array-slice-size 4096',
        'gopher-enabled no',
        'rdb-del-sync-files yes',
        'lazyfree-lazy-eviction yes',
      ].join('\n'),
    );
    expect(settings.values).toMatchObject({ masterauth: 'secret', 'slowlog-log-slower-than': 5 });
    expect(settings.match(['primaryauth', '*auth'])).toEqual([]);
    expect(load('').match(['primaryauth', '*auth'])).toEqual([
      ['primaryauth', ''],
      ['masterauth', ''],
    ]);
    expect(settings.inertInUse()).toEqual(['rdb-del-sync-files']);
    expect(() => load('gopher-enabled yes')).toThrow('gopher-enabled is not supported by this server, except no');
    expect(() => load('unixsocketgroup www')).toThrow('unixsocketgroup is not supported by this server');
  });

  it.each([
    ['notify-keyspace-events', 'KEA', 'AKE'],
    ['notify-keyspace-events', 'Elg', 'glE'],
    ['notify-keyspace-events', 'Knd', 'dnK'],
    ['notify-keyspace-events', '', ''],
    ['repl-backlog-size', '1', '16384'],
    ['hz', '0', '1'],
    ['client-output-buffer-limit', 'replica 1 2 3', 'normal 0 0 0 slave 1 2 3 pubsub 33554432 8388608 60'],
  ])('%s %j is shown as %j', (name, given, shown) => {
    const settings = serverSettings();
    expect(settings.change([name, given], false)).toBeNull();
    expect(settings.getText(name)).toBe(shown);
  });

  it.each([
    ['notify-keyspace-events', 'q', "Invalid event class character. Use 'Ag$lshzxeKEtmdnocaSTIV'."],
    ['proc-title-template', '{foo}', 'template format is invalid or contains unknown variables'],
    ['cluster-announce-hostname', 'a b', 'Hostnames may only contain alphanumeric characters, hyphens or dots'],
    ['shutdown-on-sigint', 'save nosave', "shutdown options SAVE and NOSAVE can't be used simultaneously"],
    ['oom-score-adj-values', '1 2', 'wrong number of arguments'],
    ['maxclients', '0', 'argument must be between 1 and 4294967295 inclusive'],
    ['databases', '5', "can't set immutable config"],
    ['dbfilename', 'x', "can't set protected config"],
  ])('%s %j is refused: %s', (name, given, reason) => {
    const reply = `ERR CONFIG SET failed (possibly related to argument '${name}') - ${reason}`;
    expect(serverSettings().change([name, given], false)).toBe(reply);
  });
});
