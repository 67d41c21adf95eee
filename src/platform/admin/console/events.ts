/**
 * Events: `GET /events`, a stream of server-sent events that tells the console what to read again.
 *
 * An event is only the name of a topic. The data come from the other routes, with their checks of role and business.
 * So nothing needs to be replayed: a client that reconnects reads everything again.
 */
import type { ServerResponse } from 'node:http';
import type { Timers } from '../../../base';
import { Problem } from '../../../operations';
import { RawAnswer } from '../api/answers';
import type { Handlers } from '../api/routes';

/** `metrics` is a round of the monitor. The others are tables of the store. */
const TOPICS = [
  'clusters',
  'hosts',
  'tasks',
  'alerts',
  'silences',
  'drills',
  'backups',
  'analyses',
  'reports',
  'metrics',
] as const;
export type Topic = (typeof TOPICS)[number];

const STREAMS_MAX = 1000;
const COLLECT_MS = 200;
/** A stream ends after this time, so that the client must show its token again. */
const STREAM_MS_MAX = 300_000;

export class Events {
  private readonly streams = new Set<ServerResponse>();
  private readonly changed = new Set<string>();

  constructor(private readonly timers: Timers) {}

  announce(topic: string): void {
    if (this.streams.size === 0 || !TOPICS.includes(topic as Topic)) return;
    if (this.changed.size === 0) this.timers.after(COLLECT_MS, () => this.flush());
    this.changed.add(topic);
  }

  handlers() {
    const open = (): RawAnswer => {
      if (this.streams.size >= STREAMS_MAX)
        throw new Problem('unavailable', `there are ${STREAMS_MAX} streams already`);
      return new RawAnswer((response) => this.add(response));
    };
    return { 'GET /events': open } satisfies Partial<Handlers>;
  }

  private add(response: ServerResponse): void {
    if (response.destroyed) return;
    // The second header tells nginx not to buffer.
    response.writeHead(200, { 'content-type': 'text/event-stream', 'x-accel-buffering': 'no' });
    response.write(': open\n\n');
    this.streams.add(response);
    const cancel = this.timers.after(STREAM_MS_MAX, () => {
      this.streams.delete(response);
      response.end();
    });
    response.once('close', () => {
      cancel();
      this.streams.delete(response);
    });
  }

  private flush(): void {
    const text = [...this.changed].map((topic) => `data: ${topic}\n\n`).join('');
    this.changed.clear();
    for (const stream of this.streams) if (!stream.write(text)) stream.destroy();
  }
}
