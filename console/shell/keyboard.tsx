/**
 * The keyboard shortcuts, and the sheet that lists them.
 */
import { signal } from '@preact/signals';
import { IS_SINGLE } from '../core/mode';
import { shortcuts, toggleScheme } from '../core/preferences';
import { go } from '../core/router';
import { Modal } from '../parts/modal';
import { addressOf, FIND_PROMPT, SECTIONS } from './sections';

export const overlay = signal<'palette' | 'keys' | null>(null);

const KEYS: Readonly<Record<string, readonly [text: string, run: () => void]>> = {
  '/': ['Filter the first table', () => document.querySelector<HTMLElement>('main input[type=search]')?.focus()],
  j: ['Next row', () => focusRow(1)],
  k: ['Previous row', () => focusRow(-1)],
  ']': ['Next tab', () => openTab(1)],
  '[': ['Previous tab', () => openTab(-1)],
  D: ['Light or dark', toggleScheme],
  '?': ['This list', () => (overlay.value = 'keys')],
};

let isGoing = false;

export function onKey(event: KeyboardEvent): void {
  const { altKey, ctrlKey, key, metaKey } = event;
  if (document.querySelector('dialog[open]') !== null) return;
  const isPalette = (ctrlKey || metaKey) && key === 'k';
  // Some keyboards need AltGr for brackets.
  const isSingle = !(ctrlKey || altKey || metaKey) || event.getModifierState('AltGraph');
  const isTyped = (event.target as Element).matches('input, select, textarea');
  if (!isPalette && (!isSingle || isTyped || shortcuts.value === 'off')) return;
  const section = isGoing ? SECTIONS.find((each) => each.key === key) : undefined;
  isGoing = key === 'g';
  if (isPalette) overlay.value = 'palette';
  else if (section !== undefined) go(addressOf(section));
  else if (Object.hasOwn(KEYS, key)) KEYS[key][1]();
  else return;
  event.preventDefault();
}

function focusRow(step: number): void {
  const rows = [...document.querySelectorAll('main tbody tr, .attention > li, .tree :is(.branch, .buttons)')].filter(
    (row) => row.querySelector('a, button'),
  );
  const index = rows.findIndex((row) => row.contains(document.activeElement));
  rows[Math.max(0, index + step)]?.querySelector<HTMLElement>('a, button')!.focus();
}

function openTab(step: number): void {
  const tabs = [...document.querySelectorAll<HTMLElement>(IS_SINGLE ? '.side a' : '.tabs a')];
  tabs[tabs.findIndex((tab) => tab.ariaCurrent === 'page') + step]?.click();
}

export function KeySheet() {
  const close = (): void => void (overlay.value = null);
  const rows = [
    ['Ctrl K', FIND_PROMPT],
    ...Object.entries(KEYS).map(([key, [text]]) => [key === 'D' ? 'Shift D' : key, text]),
    ...SECTIONS.map(({ key, title }) => [`g ${key}`, title]),
  ];
  return (
    <Modal title="Keyboard" onClose={close}>
      <dl class="facts keys">
        {rows.flatMap(([key, text]) => [
          <dt>
            <kbd>{key}</kbd>
          </dt>,
          <dd>{text}</dd>,
        ])}
      </dl>
      <label class="check">
        <input
          type="checkbox"
          checked={shortcuts.value === 'on'}
          onChange={(event) => (shortcuts.value = event.currentTarget.checked ? 'on' : 'off')}
        />
        Use shortcuts of single keys
      </label>
      <div class="buttons">
        <button type="button" class="button" onClick={close}>
          Close
        </button>
      </div>
    </Modal>
  );
}
