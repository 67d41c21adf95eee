/**
 * The state of a form's request.
 */
import { useRef, useState } from 'preact/hooks';
import type { Refusal } from '../core/api';

/** The button that has asked for a plan then runs it. Without this pause, a double click would do both. */
export function readingPause(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, 600));
}

export function useSending() {
  const [refusal, setRefusal] = useState<Refusal | null>(null);
  const [isBusy, setBusy] = useState(false);
  // A second click can come before the next render.
  const isRunning = useRef(false);
  const run = (work: () => Promise<void>): void => {
    if (isRunning.current) return;
    isRunning.current = true;
    setBusy(true);
    setRefusal(null);
    void work()
      .catch(setRefusal)
      .finally(() => setBusy((isRunning.current = false)));
  };
  const onSubmit = (work: (form: HTMLFormElement) => Promise<void>) => (event: Event) => {
    event.preventDefault();
    run(() => work(event.currentTarget as HTMLFormElement));
  };
  return { refusal, isBusy, run, onSubmit, clear: () => setRefusal(null) };
}
