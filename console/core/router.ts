/**
 * The address of the screen. It is in the fragment of the URL, so a reverse proxy needs no rules for it. Tabs, filters and
 * time ranges are part of it, so every view can be sent as a link.
 */
import { computed, signal } from '@preact/signals';

const fragment = signal(location.hash);
addEventListener('hashchange', () => (fragment.value = location.hash));

export const screenPath = computed(() => fragment.value.replace(/^#?\/?/, '').split('?')[0]);
export const screenParts = computed(() => screenPath.value.split('/').map(decode));
const query = computed(() => new URLSearchParams(/\?(.*)/s.exec(fragment.value)?.[1]));

/** @param address such as `#/clusters/orders` */
export function go(address: string): void {
  location.hash = address;
}

export function param(name: string): string {
  return query.value.get(name) ?? '';
}

/** The first choice, unless the address has another. */
export function choiceParam<Choice extends string>(name: string, choices: readonly Choice[]): Choice {
  return choices.find((choice) => choice === param(name)) ?? choices[0];
}

/** Adds no entry to the history. '' removes the parameter. */
export function setParam(name: string, value: string): void {
  const next = new URLSearchParams(query.peek());
  if (value === '') next.delete(name);
  else next.set(name, value);
  fragment.value = `#/${screenPath.peek()}?${next.toString()}`.replace(/\?$/, '');
  history.replaceState(null, '', fragment.peek());
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}
