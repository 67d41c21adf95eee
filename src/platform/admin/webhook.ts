/**
 * Posts JSON to a webhook.
 */
import { within, type Timers } from '../../base';
import { httpRequest } from '../../net';

const POST_MS_MAX = 5000;

export function isWebhookUrl(url: string): boolean {
  return /^https?:\/\/[^@/]+(\/|$)/.test(url) && URL.canParse(url);
}

/** Splits a list at blanks, and at the commas that stand before a URL. */
export function urlsOf(list: string): string[] {
  return list.trim().split(/,?\s+|,(?=https?:\/\/)/);
}

/** Resolves with the reason of a failure, or with null. */
export async function postJson(timers: Timers, url: string, body: object, authorization = ''): Promise<string | null> {
  const ending = new AbortController();
  try {
    const request = httpRequest(new URL(url), {
      method: 'POST',
      headers: {
        'content-type': 'application/json',
        'user-agent': 'node',
        ...(authorization !== '' && { authorization }),
      },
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
