/**
 * A row with a wrong scope could put a secret or a path into each view. These tests judge the rows by other signs.
 */
import { expect, test } from 'vitest';
import { isTuning } from '../../src/base';
import { proxySettings } from '../../src/nodes/proxy';
import { serverSettings } from '../../src/nodes/server';
import { scopeAt } from '../../src/parts/settings';

const LIKE_SETUP =
  /pass|auth|secret|token|file(name)?$|dir(name)?$|(^|-)port$|^(tls|bind|enable)-|announce|user(name)?$/;

test.each([
  ['server', serverSettings()],
  ['proxy', proxySettings()],
] as const)('no secret, path or address of a %s can be shared', (daemon, settings) => {
  const tuning = settings.names.filter((name) => isTuning(settings.scopeOf(name)));
  expect(tuning.filter((name) => LIKE_SETUP.test(name) || settings.isSensitive(name))).toEqual([]);
  // Config servers and proxies know only the rows of parts/settings.
  expect(tuning.filter((name) => scopeAt(daemon, name) !== settings.scopeOf(name))).toEqual([]);
});
