/**
 * Addresses of screens, in which a name cannot become anything but one part.
 */

export function path(parts: TemplateStringsArray, ...values: readonly (string | number)[]): string {
  return String.raw({ raw: parts }, ...values.map(encodeURIComponent));
}
