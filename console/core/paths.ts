/**
 * Paths of the API and addresses of screens, in which a name cannot become anything but one part.
 */

export function path(parts: TemplateStringsArray, ...values: readonly (string | number)[]): string {
  return String.raw({ raw: parts }, ...values.map(encodeURIComponent));
}

/** A command to the config servers of a cluster that changes nothing. */
export function controlPath(cluster: string, ...words: readonly string[]): string {
  return path`/clusters/${cluster}/control?words=${JSON.stringify(words)}`;
}
