/**
 * Arithmetic on values that may not have been measured. A result is undefined if there is nothing to compute it from.
 */
export type Measured = number | undefined;

function combining(combine: (a: number, b: number) => number): (values: readonly Measured[]) => Measured {
  return (values) =>
    values.reduce((a, b) => (a === undefined || b === undefined ? (a ?? b) : combine(a, b)), undefined);
}

export const sumOf = combining((a, b) => a + b);
export const maxOf = combining(Math.max);
export const minOf = combining(Math.min);

export function ratioOf(part: Measured, whole: Measured): Measured {
  return part === undefined || whole === undefined || whole <= 0 ? undefined : part / whole;
}

export function times(value: Measured, factor: number): Measured {
  return value === undefined ? undefined : value * factor;
}

/** Subtracts, but never returns less than 0. */
export function less(value: Measured, other: Measured): Measured {
  return value === undefined || other === undefined ? undefined : Math.max(0, value - other);
}

/** Rounds to four significant digits. */
export function rounded(value: number): number {
  if (value === 0) return 0;
  const decimals = 3 - Math.floor(Math.log10(Math.abs(value)));
  const scale = 10 ** Math.abs(decimals);
  return decimals > 0 ? Math.round(value * scale) / scale : Math.round(value / scale) * scale;
}
