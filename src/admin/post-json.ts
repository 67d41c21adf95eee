/**
 * Posts JSON to a webhook.
 */
import type { Timers } from '../base';
import { within } from './waiting';

const POST_MS_MAX = 5000;

/** Resolves with the reason of a failure, or with null. */
export async function postJson(timers: Timers, url: string, body: object): Promise<string | null> {
  const ending = new AbortController();
  try {
    const request = fetch(url, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
      redirect: 'manual',
      signal: ending.signal,
    });
    const { ok, status } = await within(timers, POST_MS_MAX, 'it', request);
    return ok ? null : `status ${status}`;
  } catch (error) {
    const { cause, message } = error as Error;
    return cause instanceof Error && cause.message !== '' ? cause.message : message;
  } finally {
    ending.abort();
  }
}
