/** A text that is stored in steps gives the same document as one that is parsed whole, or is left to the parser. */
import { expect, test } from 'vitest';
import { Bytes } from '../../../src/base';
import { GradualText } from '../../../src/values/json/document/gradual';
import { ROOT } from '../../../src/values/json/document/reader';
import { rounds } from '../../rounds';
import { Modelled, randomJson, TINY } from './model';

function store({ document }: Modelled, text: Buffer, runBytes: number): { isStored: boolean; steps: number } {
  const work = new GradualText(document, text, runBytes).store();
  for (let steps = 0; ; steps++) {
    const { done, value } = work.next();
    if (done) return { isStored: value, steps };
  }
}

test('canonical text is stored, and a damaged one only if the parser would leave it as it is', () => {
  const model = new Modelled(1, TINY);
  const { document, random } = model;
  for (let round = 0; round < rounds(300, 5000); round++) {
    const value = [randomJson(random, 60)];
    const text = Buffer.from(JSON.stringify(value));
    expect(store(model, text, 1 + random.below(100)).isStored).toBe(true);
    model.check(value);
    text[random.below(text.length)] = '[]{},:"\\ 1'.charCodeAt(random.below(10));
    if (!store(model, text, 1 + random.below(100)).isStored) continue;
    const texts = [document.parser.parse(new Bytes(text)), document.values.text(ROOT)];
    expect(texts.map(String)).toEqual([String(text), String(text)]);
  }
});

test.each([
  '{"a":1,"bbbbbbbb":2,"a":3}',
  '[1,2,3,4,]',
  '[1,2,3,4]5',
  '[1,2,3,4}',
  '[1,2,3,4',
  '[1,2,3, 4]',
  '"a string"',
  `${'['.repeat(128)}1${']'.repeat(128)}`,
])('%s is left to the parser', (text) => {
  const model = new Modelled(1, TINY);
  for (let runBytes = 1; runBytes < 30; runBytes++)
    expect(store(model, Buffer.from(text), runBytes).isStored).toBe(false);
});

test('no step takes more than a run, however deep the items lie', () => {
  const text = Buffer.from(JSON.stringify({ a: [{ b: Array.from({ length: 5000 }, (_, i) => i) }] }));
  expect(store(new Modelled(1, TINY), text, 100).steps).toBeGreaterThan(text.length / 100);
});
