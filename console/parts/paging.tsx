/**
 * The controls of a list that the server searches and sends in parts.
 */
import type { ComponentChildren } from 'preact';
import { useEffect, useRef } from 'preact/hooks';

const TYPING_MS = 400;
/** A search goes on by itself for so long, and then asks. */
export const SEARCH_MS = 15_000;

/** Tells its text when the user pauses, because each new text begins a scan. */
export function SearchBox({ label, onText, text }: { label: string; text: string; onText: (text: string) => void }) {
  const timer = useRef(0);
  useEffect(() => () => clearTimeout(timer.current), []);
  const onInput = ({ currentTarget }: Event): void => {
    clearTimeout(timer.current);
    timer.current = window.setTimeout(() => onText((currentTarget as HTMLInputElement).value), TYPING_MS);
  };
  return (
    <input
      type="search"
      aria-label={label}
      placeholder={label}
      spellcheck={false}
      autocapitalize="off"
      defaultValue={text}
      onInput={onInput}
    />
  );
}

interface PagerProps {
  page: number;
  hasNext: boolean;
  onPage: (page: number) => void;
  /** Says which rows are shown. */
  children: ComponentChildren;
}

/** A button that cannot be used keeps the focus. */
export function Pager({ children, hasNext, onPage, page }: PagerProps) {
  if (page === 0 && !hasNext) return null;
  return (
    <div class="buttons start">
      <button type="button" class="button" aria-disabled={page === 0} onClick={() => page > 0 && onPage(page - 1)}>
        Previous
      </button>
      <button type="button" class="button" aria-disabled={!hasNext} onClick={() => hasNext && onPage(page + 1)}>
        Next
      </button>
      <span class="muted">{children}</span>
    </div>
  );
}
