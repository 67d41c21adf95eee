/**
 * Configuration files on disk: the encodings that editors write, and patterns of `include`.
 */
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { decodeText, integer, loadSettings, parseCommandLine, Settings, settingsFromDisk, text } from '../../src/base';
import { makeFolder } from '../harness/folder';

const does = 'Serves as an example.';
const FILE = '# für\ntimeout 5\n\ntitle "Grüße"\n';

let folder: string;
beforeEach(() => {
  folder = makeFolder();
});

function load(name: string) {
  const settings = new Settings({
    timeout: integer(0, { does }),
    title: text('', { does }),
    dir: text('.', { does }),
  });
  loadSettings(settings, parseCommandLine([join(folder, name)]), settingsFromDisk);
  return settings.values;
}

describe('a configuration file', () => {
  it.each([
    ['UTF-8 with a byte-order mark', Buffer.from(`\uFEFF${FILE}`)],
    ['UTF-16 LE', Buffer.from(`\uFEFF${FILE}`, 'utf16le')],
    ['UTF-16 BE', Buffer.from(`\uFEFF${FILE}`, 'utf16le').swap16()],
    ['two parts with a mark each', Buffer.from(`\uFEFF# first\n\uFEFF${FILE}`)],
    ['Windows line ends', Buffer.from(FILE.replaceAll('\n', '\r\n'))],
    ['old Mac line ends', Buffer.from(FILE.replaceAll('\n', '\r'))],
    ['tabs', Buffer.from(FILE.replaceAll(' ', '\t'))],
  ])('in %s has the same values', (_, bytes) => {
    writeFileSync(join(folder, 'a.conf'), bytes);
    expect(load('a.conf')).toMatchObject({ timeout: 5, title: 'Grüße' });
  });

  it('in a legacy code page is refused, unless only comments need it', () => {
    writeFileSync(join(folder, 'a.conf'), Buffer.from(FILE, 'latin1'));
    expect(() => load('a.conf')).toThrow('at line 4');
    expect(() => load('a.conf')).toThrow('not valid UTF-8');
    writeFileSync(join(folder, 'a.conf'), Buffer.from('# für\ntimeout 5', 'latin1'));
    expect(load('a.conf')).toMatchObject({ timeout: 5 });
  });

  it('in UTF-16 without a byte-order mark is refused with that cause', () => {
    writeFileSync(join(folder, 'a.conf'), Buffer.from(FILE, 'utf16le'));
    expect(() => load('a.conf')).toThrow('UTF-16 without a byte-order mark');
  });

  it('may be empty', () => {
    expect([[], [0x23], [0xff, 0xfe]].map((bytes) => decodeText(Uint8Array.from(bytes)))).toEqual(['', '#', '']);
  });
});

describe('include', () => {
  beforeEach(() => {
    mkdirSync(join(folder, 'conf.d'));
    writeFileSync(join(folder, 'conf.d', 'b.conf'), 'timeout 2');
    writeFileSync(join(folder, 'conf.d', 'a.conf'), 'timeout 1\ntitle a');
    writeFileSync(join(folder, 'conf.d', '.hidden.conf'), 'nonsense');
    writeFileSync(join(folder, 'conf.d', 'b.conf~'), 'nonsense');
  });

  it.each(['conf.d/*.conf', 'conf.?/[ab].conf', '*/b.conf\ninclude ./none/*.conf'])(
    'takes the pattern %s, in alphabetical order, from `dir`',
    (pattern) => {
      writeFileSync(join(folder, 'main.conf'), `dir ${folder}\ninclude ${pattern}`);
      expect(load('main.conf')).toMatchObject({ timeout: 2 });
    },
  );

  it('takes other marks of a path as they are, and follows links', () => {
    const odd = join(folder, 'a (1) {b,c} +@!|');
    mkdirSync(odd);
    symlinkSync(join(folder, 'conf.d', 'b.conf'), join(odd, 'link.conf'));
    writeFileSync(join(folder, 'main.conf'), `include "${odd}/*.conf"`);
    expect(load('main.conf')).toMatchObject({ timeout: 2 });
  });

  it('names the file with an invalid line', () => {
    writeFileSync(join(folder, 'main.conf'), `include ${folder}/conf.d/*`);
    expect(() => load('main.conf')).toThrow(`configuration file ${folder}/conf.d/b.conf~, at line 1`);
  });

  it('of a missing file fails', () => {
    writeFileSync(join(folder, 'main.conf'), 'include none.conf');
    expect(() => load('main.conf')).toThrow("can't open config file 'none.conf': No such file or directory");
  });
});
