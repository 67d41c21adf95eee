import { expect, test } from 'vitest';
import { Bytes, Random } from '../../../../src/base';
import { Budget } from '../../../../src/values/json/path/limits';
import { PathParser } from '../../../../src/values/json/path/parser';
import { Path } from '../../../../src/values/json/path/path';
import { Pattern } from '../../../../src/values/json/path/pattern';
import { rounds } from '../../../rounds';
import { JournaledNode } from '../../../nodes/server/journaled';
import { Generator } from './model';

const generator = new Generator(new Random(Number(process.env.SEED ?? 1)));
const { random } = generator;
const some = (choices: string[], most: number): string =>
  Array.from({ length: random.below(most + 1) }, () => generator.pick(choices)).join('');
const occurs = (source: string, text: string): boolean =>
  new Pattern(source, new Budget()).occursIn(Buffer.from(text), 0, Buffer.byteLength(text));

test('a damaged path is refused or leaves valid JSON, and the bytes around it do not matter', () => {
  const pieces = [...'$@.*[]()?,:\'"\\ -019a\0\n\xff\xc3'.split(''), '..', '&&', '=~', '9'.repeat(400)];
  const client = new JournaledNode().client();
  const path = new Path();
  const parser = new PathParser(path, new Budget());
  const decoder = new TextDecoder('utf-8', { fatal: true });
  for (let round = rounds(300, 4000); round > 0; round--) {
    const sound = Buffer.from(`$${generator.steps(random.below(3))[0]}`).toString('latin1');
    const at = random.below(sound.length + 1);
    const text = sound.slice(0, at) + some(pieces, 3) + sound.slice(at + generator.pick([0, 1, 2, 1000]));
    parser.parse(new Bytes(Buffer.from(text, 'latin1')));
    const { error } = path;
    parser.parse(new Bytes(Buffer.from(`.${text}${some(pieces, 3)}`, 'latin1'), 1, 1 + text.length));
    expect(path.error, text).toBe(error);
    client.say('JSON.SET', 'k', '$', '{"a":[1,"x",{"b":0.5}],"b":{}}');
    expect(client.say('JSON.SET', 'k', text, '1'), text).toMatch(
      error === null ? /^(\+OK|\$-1|-Err wrong static|-ERR array index)/ : /^-(Error occurred|Couldn't parse)/,
    );
    JSON.parse(decoder.decode(Buffer.from(client.say('JSON.GET', 'k').split('\r\n')[1], 'latin1')));
  }
});

function randomPattern(depth: number): string {
  const terms = Array.from({ length: random.below(4) }, () => {
    if (random.below(6) === 0) return generator.pick(['^', '$', '|']);
    const isGroup = depth > 0 && random.below(3) === 0;
    const atom = isGroup
      ? `(${randomPattern(depth - 1)})`
      : generator.pick(['a', 'B', 'é', '😀', '.', '[a-c]', '[^a1]', '\\d', '\\S', '\\.']);
    return atom + generator.pick(['', '', '', '*', '+', '?', '*?', '{2}', '{1,2}', '{2,}']);
  });
  return terms.join('');
}

test('patterns agree with RegExp', () => {
  for (let round = rounds(300, 4000); round > 0; round--) {
    const source = `^(?:${randomPattern(2)})${some(['$'], 1)}`.slice(random.below(2));
    const flag = generator.pick(['i', 's', 'U']);
    const text = some(['a', 'a', 'b', 'É', 'é', '😀', '1', '.', '\n'], 5);
    expect(occurs(`(?${flag})${source}`, text), `${flag} ${source} ${text}`).toBe(
      new RegExp(source, `u${flag.replace('U', '')}`).test(text),
    );
    occurs(some('()[]{}\\|*?^-&:,1pxi'.split(''), 8), text);
  }
});

test.each([
  ['^\\w+$', 'größe', 'a b'],
  ['\\bend\\b', 'the end.', 'éend'],
  ['(?m)^b$', 'a\nb\nc', 'ab'],
  ['\\A\\p{Greek}\\PL\\z', 'λ1', 'λa'],
  ['^[[:upper:][:punct:]]+$', 'A[!', 'a'],
  ['[a-z&&[^aeiou]]', 'x', 'e'],
  ['(?i:a)(?P<rest>b)', 'Ab', 'AB'],
  ['(?x) a \\x20 \\u{62} # note', 'a b', 'ab'],
  ['^(a+)+$', 'aaa', `${'a'.repeat(5000)}!`],
])('the pattern %s', (source, found, missed) => {
  expect([occurs(source, found), occurs(source, missed)]).toEqual([true, false]);
});

test('a malformed pattern matches nothing', () => {
  expect(
    ['(a', 'a)', '[a', '*a', '(a)\\1', '(?=a)', 'a{2,1}', '\\P{Nothing}'].filter((source) => occurs(source, 'aa')),
  ).toEqual([]);
});
