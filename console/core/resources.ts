/**
 * Resources: answers of the API that are kept current while a component shows them.
 *
 * All components share one request for a path. It is repeated at an interval, and when the admin announces a change. An
 * unchanged answer renders nothing. A hidden page sends no requests. If a request fails, the last data stay, with their time.
 */
import { signal } from '@preact/signals';
import { useEffect, useMemo } from 'preact/hooks';
import type { ApiRequest } from '../../src/platform/api';
import { Refusal, requestText, token, valueOf } from './api';
import { nowMs } from './time';

export interface Resource<Data> {
  readonly data: Data | undefined;
  /** Of the last request. */
  readonly refusal: Refusal | null;
  /** When the data were last confirmed; only with a refusal. */
  readonly staleSinceMs: number;
}

/** For progress. */
export const OFTEN_MS = 1500;
/** For what the admin announces when it changes. */
export const SELDOM_MS = 15_000;
/** For what never changes. */
export const ONCE_MS = 86_400_000;
const USUAL_MS = 5000;
const RETRY_MS = 2000;
/** Unused resources are kept, so that a screen has data at once when the user returns. */
const KEEP_MS = 20_000;
const LOADING: Resource<never> = { data: undefined, refusal: null, staleSinceMs: 0 };

class Entry {
  readonly state = signal<Resource<unknown>>(LOADING);
  /** The interval that each user wants. */
  private readonly intervalsMs: number[] = [];
  private timer = 0;
  private text = '';
  private confirmedAtMs = 0;
  private isLoading = false;
  private isOutdated = false;

  constructor(readonly path: string) {}

  use(intervalMs: number): () => void {
    entries.set(this.path, this);
    this.intervalsMs.push(intervalMs);
    if (this.intervalsMs.length === 1) this.refresh();
    return () => {
      this.intervalsMs.splice(this.intervalsMs.indexOf(intervalMs), 1);
      if (this.intervalsMs.length > 0) return;
      clearTimeout(this.timer);
      this.timer = window.setTimeout(() => entries.get(this.path) === this && entries.delete(this.path), KEEP_MS);
    };
  }

  refresh(): void {
    if (this.intervalsMs.length === 0) return;
    clearTimeout(this.timer);
    this.isOutdated = this.isLoading;
    if (!this.isLoading && !document.hidden) void this.load();
  }

  private async load(): Promise<void> {
    this.isLoading = true;
    const before = this.state.peek();
    try {
      const answer = await requestText({ method: 'GET', path: this.path });
      if (answer.text !== this.text || before.data === undefined || before.refusal !== null)
        this.state.value = { data: valueOf(answer), refusal: null, staleSinceMs: 0 };
      [this.text, this.confirmedAtMs] = [answer.text, nowMs()];
    } catch (error) {
      const refusal = error instanceof Refusal ? error : new Refusal('internal', 'the answer is malformed');

      if (refusal.message !== before.refusal?.message)
        this.state.value = {
          data: isLasting(refusal) ? undefined : before.data,
          refusal,
          staleSinceMs: this.confirmedAtMs,
        };
    }
    this.isLoading = false;
    if (this.intervalsMs.length === 0) return;
    const { refusal } = this.state.peek();
    const retryMs = refusal === null || isLasting(refusal) ? Infinity : RETRY_MS;
    const delayMs = this.isOutdated ? 0 : Math.min(...this.intervalsMs, retryMs);
    this.timer = window.setTimeout(() => this.refresh(), delayMs);
  }
}

function isLasting({ code }: Refusal): boolean {
  return code === 'not-found' || code === 'forbidden';
}

const entries = new Map<string, Entry>();
// The next account must not see what the last one has loaded.
token.subscribe(() => entries.clear());

/** The request must be a GET. Null loads nothing. */
export function useResource<Data>(request: ApiRequest<Data> | null, intervalMs = USUAL_MS): Resource<Data> {
  const path = request?.path ?? null;
  const entry = useMemo(() => {
    if (path !== null && !entries.has(path)) entries.set(path, new Entry(path));
    return path === null ? undefined : entries.get(path);
  }, [path]);
  useEffect(() => entry?.use(intervalMs), [entry, intervalMs]);
  return (entry?.state.value ?? LOADING) as Resource<Data>;
}

export function refreshResources(paths = /^/): void {
  for (const entry of entries.values()) if (paths.test(entry.path)) entry.refresh();
}
