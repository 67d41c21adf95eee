/**
 * What the browser remembers. A change in one tab reaches the others.
 */
import { effect, signal, type Signal } from '@preact/signals';

/** The path is part of each key, because a reverse proxy may serve several admins from one origin. */
export function stored<Value extends string>(name: string, initial: Value): Signal<Value> {
  const key = `slotcache ${location.pathname} ${name}`;
  const value = signal(initial);
  // A browser that forbids storage throws. The value then lasts as long as the page.
  const attempt = (use: () => void): void => {
    try {
      use();
    } catch {}
  };
  const read = (): void => attempt(() => (value.value = (localStorage.getItem(key) as Value | null) ?? initial));
  read();
  addEventListener('storage', read);
  value.subscribe((text) =>
    attempt(() => (text === initial ? localStorage.removeItem(key) : localStorage.setItem(key, text))),
  );
  return value;
}

export const scheme = stored<'system' | 'light' | 'dark'>('scheme', 'system');
export const timeZone = stored<'local' | 'UTC'>('time-zone', 'local');
export const shortcuts = stored<'on' | 'off'>('shortcuts', 'on');

/** The scheme in effect. */
export const isDark = signal(false);

const systemDark = matchMedia('(prefers-color-scheme: dark)');
function applyScheme(): void {
  document.documentElement.dataset['scheme'] = scheme.value;
  isDark.value = scheme.value === 'system' ? systemDark.matches : scheme.value === 'dark';
}
effect(applyScheme);
systemDark.addEventListener('change', applyScheme);

export function toggleScheme(): void {
  const wantsDark = !isDark.value;
  scheme.value = wantsDark === systemDark.matches ? 'system' : wantsDark ? 'dark' : 'light';
}
