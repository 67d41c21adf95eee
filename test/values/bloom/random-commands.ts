/** Random commands on a few Bloom filters, as words with one character per byte. Some filters have several pages. */
import type { Random } from '../../../src/base';

export const FILTER_KEYS = ['a', 'b', 'c'];

export function randomBloomCommand(random: Random): string[] {
  const below = (limit: number): number => Math.floor(random.fraction() * limit);
  const pick = <T>(...choices: T[]): T => choices[below(choices.length)];
  const bytes = (length: number): string => String.fromCharCode(...Array.from({ length }, () => below(256)));
  const item = (): string => pick(String(below(50)), bytes(below(40)));
  const items = (): string[] => Array.from({ length: 1 + below(30) }, item);
  const key = pick(...FILTER_KEYS);
  const rate = `${1 + below(99)}e-${pick(2, 3, 4, 9)}`;
  const capacity = String(below(pick(10, 100, 30_000)));
  const options = (): string[] =>
    pick([], [], ['NONSCALING'], ['EXPANSION', String(below(6) - 1)], [pick('e', 'noc', 'x')]);
  const iterator = String(below(pick(3, 100, 40_000)));
  return pick(
    () => ['BF.ADD', key, item()],
    () => ['BF.MADD', key, ...items()],
    () => ['BF.EXISTS', key, item()],
    () => ['BF.MEXISTS', key, ...items()],
    () => ['BF.RESERVE', key, rate, capacity, ...options(), ...options()],
    () => ['BF.INSERT', key, ...options(), 'ERROR', rate, 'CAPACITY', capacity, ...options(), 'ITEMS', ...items()],
    () => ['BF.SCANDUMP', key, iterator],
    () => ['BF.LOADCHUNK', key, iterator, bytes(below(pick(9, 9, 3000)))],
    () => [pick('BF.INFO', 'BF.CARD', 'BF.DEBUG', 'DEL'), key],
  )();
}
