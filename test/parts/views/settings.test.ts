import { expect, test } from 'vitest';
import { proxySettings } from '../../../src/nodes/proxy';
import { serverSettings } from '../../../src/nodes/server';

test.each([serverSettings, proxySettings])(
  'CONFIG SET replaces config servers, but cannot add the first or remove the last',
  (make) => {
    const settings = make();
    const change = (value: string): string | null => settings.change(['config-servers', value], false);
    expect(change('a:1')).toContain('only at its start');
    settings.set('config-servers', ['a:1'], 'line');
    expect([change('b:1 c:1'), settings.getText('config-servers')]).toEqual([null, 'b:1 c:1']);
    expect(change('')).toContain('only at its start');
  },
);
