/**
 * Posts JSON to a webhook.
 */
import { within, type Timers } from '../base';
import { httpRequest } from '../net';

const POST_MS_MAX = 5000;

/** Resolves with the reason of a failure, or with null. */
export async function postJson(timers: Timers, url: string, body: object): Promise<string | null> {
  const ending = new AbortController();
  try {
    const request = httpRequest(new URL(url), {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'user-agent': 'node' },
      body: JSON.stringify(body),
      bytesMax: 0,
      signal: ending.signal,
    });
    const { status } = await within(timers, POST_MS_MAX, 'it', request);
    return status >= 200 && status < 300 ? null : `status ${status}`;
  } catch (error) {
    // If all addresses of a name refuse the connection, the error has only a code.
    const { code = 'no connection', message } = error as NodeJS.ErrnoException;
    return message || code;
  } finally {
    ending.abort();
  }
}
