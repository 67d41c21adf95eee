/** The defaults of new filters. Commands have the same bounds for their options. Names and error texts are those of Redis. */
import {
  BLOOM_CAPACITY_MAX,
  BLOOM_EXPANSION_MAX,
  Bytes,
  ERROR_RATE_MAX,
  ERROR_RATE_RANGE,
  isErrorRate,
  ofCluster,
  parseDouble,
  parseInt64,
  Refusal,
  single,
  type Setting,
} from '../../../base';

export const BLOOM_SETTINGS = {
  'bf-error-rate': ofCluster(
    single(
      0.01,
      {
        takes: 'number between 0 and 1',
        does: `The error rate of a Bloom filter whose command names none; at most ${ERROR_RATE_MAX} is used.`,
      },
      (text) => {
        const rate = parseDouble(Bytes.of(text));
        return isErrorRate(rate) ? Math.min(rate, ERROR_RATE_MAX) : refusal('bf-error-rate', rate, ERROR_RATE_RANGE);
      },
      String,
    ),
  ),
  'bf-initial-size': ofCluster(
    count('bf-initial-size', 100, [1, BLOOM_CAPACITY_MAX], 'The capacity of a Bloom filter whose command names none.'),
  ),
  'bf-expansion-factor': ofCluster(
    count(
      'bf-expansion-factor',
      2,
      [0, BLOOM_EXPANSION_MAX],
      'How many times larger each further layer of a Bloom filter is, unless its command says it; 0 for no further layers.',
    ),
  ),
};

function count(name: string, initial: number, [min, max]: readonly [number, number], does: string): Setting<number> {
  const parse = (text: string): number | Refusal => {
    const value = Number(parseInt64(Bytes.of(text)) ?? NaN);
    return value >= min && value <= max ? value : refusal(name, value, `[${min}, ${max}]`);
  };
  return single(initial, { takes: `integer from ${min} to ${max}`, does }, parse, String);
}

function refusal(name: string, value: number, range: string): Refusal {
  return new Refusal(
    Number.isNaN(value) ? `Invalid value for \`${name}\`` : `Value for \`${name}\` must be in the range ${range}`,
  );
}
