/**
 * Follows the event stream of the admin, and refreshes the resources that an event concerns. Behind a proxy that buffers
 * the stream, resources are still refreshed at their intervals.
 */
import { effect, signal } from '@preact/signals';
import type { Topic } from '../../src/platform/admin';
import { api } from '../../src/platform/api';
import { send, token } from './api';
import { refreshResources } from './resources';

const RECONNECT_MS = 2000;
const PATHS: Readonly<Record<Topic, RegExp>> = {
  clusters: /^\/(hosts|changes|clusters(\/[^/]+)?$)/,
  hosts: /^\/hosts/,
  tasks: /^\/(tasks|backups|clusters(\/[^/]+)?$)/,
  alerts: /^\/alerts/,
  silences: /^\/(alerts|silences)/,
  drills: /^\/drill/,
  backups: /^\/backups/,
  analyses: /^\/analyses$|\/slot-sizes/,
  reports: /^\/reports$/,
  metrics: /\/(series|health)|^\/(alerts|hosts|clusters)$/,
};

export function followChanges(): void {
  const isHidden = signal(document.hidden);
  document.addEventListener('visibilitychange', () => {
    isHidden.value = document.hidden;
    refreshResources();
  });
  effect(() => {
    // A browser has only six connections to a host, so hidden tabs give theirs up.
    if (token.value === '' || isHidden.value) return;
    const stop = new AbortController();
    void follow(stop.signal);
    return () => stop.abort();
  });
}

async function follow(signal: AbortSignal): Promise<void> {
  for (let isFirst = true; !signal.aborted; isFirst = false) {
    try {
      const response = await send(api('GET /events'), signal);
      if (!isFirst) refreshResources();
      await readEvents(response.body!.pipeThrough(new TextDecoderStream()).getReader());
    } catch {
      // The resources report a lost connection.
    }
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_MS));
  }
}

async function readEvents(reader: ReadableStreamDefaultReader<string>): Promise<void> {
  let rest = '';
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (rest + chunk.value).split('\n');
    rest = lines.pop()!;
    for (const line of lines) {
      const topic = line.slice('data: '.length);
      if (Object.hasOwn(PATHS, topic)) refreshResources(PATHS[topic as Topic]);
    }
  }
}
