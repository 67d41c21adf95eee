/**
 * The palette: finds any screen, cluster, host or action by a few letters.
 */
import { useState } from 'preact/hooks';
import { ACTIONS } from '../actions/all';
import { useClusters, useHosts } from '../core/fleet';
import { path } from '../core/paths';
import { go, screenParts } from '../core/router';
import { opening } from '../dialogs/action-button';
import { Modal } from '../parts/modal';
import { overlay } from './keyboard';
import { addressOf, FIND_PROMPT, SECTIONS } from './sections';

interface Entry {
  readonly title: string;
  readonly note: string;
  readonly open: () => void;
}

const SHOWN_MAX = 12;

export function Palette() {
  const [text, setText] = useState('');
  const [index, setIndex] = useState(0);
  const words = text.toLowerCase().match(/\S+/g) ?? [];
  const found = useEntries()
    .filter(({ note, title }) => words.every((word) => `${title} ${note}`.toLowerCase().includes(word)))
    .slice(0, SHOWN_MAX);
  const close = (): void => void (overlay.value = null);
  const choose = (entry: Entry | undefined): void => {
    if (entry === undefined) return;
    close();
    entry.open();
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = { ArrowDown: 1, ArrowUp: found.length - 1 }[event.key];
    if (step !== undefined) setIndex((index + step) % found.length || 0);
    else if (event.key === 'Enter') choose(found[index]);
    else return;
    event.preventDefault();
  };
  return (
    <Modal title="Find" kind="palette" onClose={close}>
      <input
        role="combobox"
        aria-label={FIND_PROMPT}
        aria-expanded={found.length > 0}
        aria-controls="found"
        aria-activedescendant={found.length > 0 ? `found-${index}` : undefined}
        placeholder={FIND_PROMPT}
        onInput={(event) => {
          setText(event.currentTarget.value);
          setIndex(0);
        }}
        onKeyDown={onKeyDown}
      />
      <ul id="found" role="listbox" aria-label="Found" hidden={found.length === 0}>
        {found.map((entry, i) => (
          <li id={`found-${i}`} role="option" aria-selected={i === index} onClick={() => choose(entry)}>
            {entry.title} <span class="muted">{entry.note}</span>
          </li>
        ))}
      </ul>
      {found.length === 0 && <p class="muted">Nothing has this name.</p>}
    </Modal>
  );
}

function useEntries(): Entry[] {
  const [section, id = ''] = screenParts.value;
  const initial = { cluster: section === 'clusters' ? id : '', host: section === 'hosts' ? id : '' };
  const link = (title: string, note: string, address: string): Entry => ({ title, note, open: () => go(address) });
  return [
    ...(useClusters().data ?? []).map(({ spec }) => link(spec.name, 'cluster', path`#/clusters/${spec.name}`)),
    ...SECTIONS.map((each) => link(each.title, 'screen', addressOf(each))),
    ...ACTIONS.map((action) => ({
      title: action.title,
      note: action.verb,
      open: () => (opening.value = { action, initial }),
    })),
    ...(useHosts().data ?? []).map(({ address, name }) => link(name, `host ${address}`, path`#/hosts/${name}`)),
  ];
}
