/**
 * A short message in a corner, which screen readers also read.
 */
import { signal } from '@preact/signals';

const SHOWN_MS = 4000;

const message = signal('');
const isLasting = signal(false);
let timer = 0;

export function announce(text: string): void {
  message.value = text;
  isLasting.value = false;
  clearTimeout(timer);
  timer = window.setTimeout(() => (message.value = ''), SHOWN_MS);
}

/** A failure may come when nobody looks, so it stays until the user closes it or another message comes. */
export function announceFailure(text: string): void {
  clearTimeout(timer);
  message.value = text;
  isLasting.value = true;
}

export function Announcements() {
  return (
    <div class="announcement" role="status">
      {message.value || null}
      {isLasting.value && (
        <button type="button" class="button" onClick={() => announce('')}>
          Close
        </button>
      )}
    </div>
  );
}
