/**
 * A short message in a corner, which screen readers also read.
 */
import { signal } from '@preact/signals';

const SHOWN_MS = 4000;

const message = signal('');
let timer = 0;

export function announce(text: string): void {
  message.value = text;
  clearTimeout(timer);
  timer = window.setTimeout(() => (message.value = ''), SHOWN_MS);
}

export function Announcements() {
  return (
    <div class="announcement" role="status">
      {message.value || null}
    </div>
  );
}
