/** No server wrote the expected texts here. They follow the behaviour of serde_json, with which RedisJSON parses. */
import assert from 'node:assert/strict';
import { isUtf8 } from 'node:buffer';
import { expect, test } from 'vitest';
import { Bytes, Random } from '../../../src/base';
import { KeyHash } from '../../../src/storage/tables/key-hash';
import type { FloatType } from '../../../src/values/json/text/float-arrays';
import { doubleText } from '../../../src/values/json/text/numbers';
import { JsonParser } from '../../../src/values/json/text/parser';
import { DOCUMENT_BYTES_MAX, TOO_LARGE } from '../../../src/values/json/text/syntax';
import { rounds } from '../../rounds';
import { randomJson } from './model';

const parser = new JsonParser(new KeyHash(new Random(1)));

/** The input lies between other bytes, as an argument does. */
function parse(input: string | Buffer, floats: FloatType | null = null): string | undefined {
  const framed = Buffer.concat([Buffer.from('\n['), Buffer.from(input), Buffer.from('1"]')]);
  return parser.parse(new Bytes(framed, 2, framed.length - 3), floats)?.toString();
}

test.each([
  [' { "b" : [ 1 ,\t2.0 ] ,\r\n"2" : { } } ', '{"b":[1,2.0],"2":{}}'],
  ['{"a":1,"b":{"c":1,"c":[2]},"\\u0061":33,"a":444}', '{"a":444,"b":{"c":[2]}}'],
  ['[ 0,{"a":1,"a":2}]', '[0,{"a":2}]'],
  ['"\\/\\u00E9\\u20ac\\ud83d\\ude00\\u000A\\u001F\\u0022\\u007f"', '"/é€😀\\n\\u001f\\"\x7f"'],
  ['[18446744073709551615,18446744073709551616]', '[18446744073709551615,1.8446744073709552e19]'],
  ['[-9223372036854775808,-9223372036854775809]', '[-9223372036854775808,-9.223372036854776e18]'],
  ['[-0,1.50,1E2,1e+15,1e16,0.00001,0.000001,1e-999]', '[-0.0,1.5,100.0,1000000000000000.0,1e16,0.00001,1e-6,0.0]'],
])('%j becomes canonical', (input, canonical) => {
  expect(parse(input)).toBe(canonical);
});

test.each([
  ['', 'EOF while parsing a value at line 1 column 0'],
  ['[1', 'EOF while parsing a list at line 1 column 2'],
  ['{"a"', 'EOF while parsing an object at line 1 column 4'],
  ['"a\\u12', 'EOF while parsing a string at line 1 column 6'],
  ['[\n  x]', 'expected value at line 2 column 3'],
  ['nil', 'expected ident at line 1 column 2'],
  ['[1,]', 'trailing comma at line 1 column 4'],
  ['{a:1}', 'key must be a string at line 1 column 2'],
  ['{"a" 1}', 'expected `:` at line 1 column 6'],
  ['{"a":1]', 'expected `,` or `}` at line 1 column 7'],
  ['1 2', 'trailing characters at line 1 column 3'],
  ['012', 'invalid number at line 1 column 2'],
  ['1e999', 'number out of range at line 1 column 5'],
  ['"\\x"', 'invalid escape at line 1 column 3'],
  ['"\\ud800"', 'unexpected end of hex escape at line 1 column 8'],
  ['"\\udc00"', 'lone leading surrogate in hex escape at line 1 column 7'],
  ['"\n"', 'control character (\\u0000-\\u001F) found while parsing a string at line 2 column 0'],
])('%j is refused', (input, error) => {
  expect(parse(input) ?? parser.error).toBe(error);
});

test('nesting and size have limits', () => {
  expect(parse('['.repeat(127) + ']'.repeat(127))).toBeDefined();
  expect(parser.depth).toBe(127);
  expect(parse('['.repeat(100_000)) ?? parser.error).toBe('recursion limit exceeded at line 1 column 128');
  expect(parser.parse(new Bytes(Buffer.alloc(1), 0, DOCUMENT_BYTES_MAX + 1)) ?? parser.error).toBe(TOO_LARGE);
});

test('canonical text is not copied', () => {
  const input = Bytes.of('{"a":[1,-2.5,"é\\n",null]}');
  expect(parser.parse(input)?.buffer).toBe(input.buffer);
});

test.each<[FloatType, string, string]>([
  ['fp16', '[2.71828,2049,2051,65519,1e-9,-6e-8]', '[2.719,2048.0,2052.0,65504.0,0.0,-6e-8]'],
  ['bf16', '{"a":2.71828,"b":[[2.71828,257]]}', '{"a":2.71828,"b":[[2.72,256.0]]}'],
  ['fp32', '[2.718281828,16777217,0.6]', '[2.7182817,16777216.0,0.6]'],
  ['fp64', '[7,null,7]', '[7.0,null,7]'],
  ['fp16', '[65520]', 'value out of range for F16 at line 1 column 7'],
])('%s rounds the arrays in %s', (floats, input, result) => {
  expect(parse(input, floats) ?? parser.error).toBe(result);
});

test('a decimal has the same text with and without a conversion', () => {
  const random = new Random(1);
  for (let round = 0; round < rounds(2000, 50_000); round++) {
    const input = ((random.fraction() - 0.5) * 10 ** (random.below(28) - 9)).toFixed(1 + random.below(18));
    assert.equal(parse(input), doubleText(Number(input)));
  }
});

test('repeated names are treated as by JSON.parse, in objects of any size', () => {
  const random = new Random(2);
  for (let length = 1; length < 100; length++) {
    const members = Array.from({ length }, (_, i) => `"n${random.below(2 * length)}":${i}`);
    const input = `{${members.join(length % 2 === 0 ? ',' : ', ')}}`;
    assert.equal(parse(input), JSON.stringify(JSON.parse(input)));
  }
});

test('strings must be UTF-8', () => {
  const edges = [0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc0];
  for (let first = 0x80; first < 0x100; first++) {
    for (const rest of edges.flatMap((second) => [[second], [second, 0x80], [second, 0x80, 0xbf]])) {
      const input = Buffer.from([0x22, first, ...rest, 0x22]);
      assert.equal(parse(input) !== undefined, isUtf8(input));
    }
  }
});

test('damaged text is accepted exactly if JSON.parse accepts it, and has the same value', () => {
  const random = new Random(3);
  const likely = Buffer.from('"\\/,:[]{}01-+.eEu \n');
  for (let round = 0; round < rounds(1500, 20_000); round++) {
    const input = Buffer.from(JSON.stringify(randomJson(random, random.below(12)), null, random.below(2)));
    for (let left = random.below(3); left > 0; left--) {
      input[random.below(input.length)] =
        random.below(4) === 0 ? random.below(256) : likely[random.below(likely.length)];
    }
    const result = parse(input);
    if (result !== undefined) {
      assert.deepEqual(JSON.parse(result), JSON.parse(input.toString()));
      assert.equal(parse(result), result);
    } else if (isUtf8(input) && !/hex escape|out of range/.test(parser.error)) {
      assert.throws(() => JSON.parse(input.toString()));
    }
  }
});
