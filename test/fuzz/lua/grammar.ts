/**
 * Random text from a grammar. `<rule>` in a production is replaced by one of the productions of that rule. At the
 * greatest depth the first production is taken, so that one must end the recursion.
 */
import type { Random } from '../../../src/base';

export type Production = string | ((random: Random) => string);
export type Grammar = Readonly<Record<string, readonly Production[]>>;

export function expand(grammar: Grammar, text: string, random: Random, depth: number): string {
  return text.replace(/<([a-z]{3,})>/g, (_, rule: string) => {
    const all = grammar[rule];
    const isLeaf = typeof all[0] !== 'string' || !all[0].includes('<');
    const production = depth <= 0 && (!isLeaf || depth < -3) ? all[0] : pick(all, random);
    return expand(grammar, typeof production === 'string' ? production : production(random), random, depth - 1);
  });
}

export function pick<T>(choices: readonly T[], random: Random): T {
  return choices[random.below(choices.length)];
}

/** Productions without blanks. */
export function words(text: TemplateStringsArray): string[] {
  return text.raw[0].trim().split(/\s+/);
}

/** One production per line. */
export function lines(text: TemplateStringsArray): string[] {
  return text.raw[0].trim().split(/\n\s*/);
}

/** Up to `most` times the same text. */
export function several(text: string, most: number, separator = ''): Production {
  return (random) => Array.from({ length: random.below(most + 1) }, () => text).join(separator);
}
