/** A small client of the sandbox's API server. A request costs far less CPU than a start of kubectl. */
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { Agent, get } from 'node:https';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { httpRequest } from '../../../../src/net';
import { API_URL, CERTIFICATE, TOKEN } from './layout';

const RETRY_MS = 500;
const SILENCE_MS_MAX = 60_000;
const HEADERS = { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/json' };
const agent = new Agent({ keepAlive: true });

export interface Resource {
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly uid: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly deletionTimestamp?: string;
  };
}

export class ApiError extends Error {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }
}

const access = () => ({ agent, headers: HEADERS, ca: readFileSync(CERTIFICATE, 'utf8') });

/** Resolves with the body of the answer. Rejects with an `ApiError` if the server refuses. */
export async function callApi(method: string, path: string, resource?: object): Promise<string> {
  const options = { ...access(), method, body: JSON.stringify(resource), timeout: SILENCE_MS_MAX };
  const { status, body } = await httpRequest(new URL(path, API_URL), options);
  if (status >= 300) throw new ApiError(status, `${method} ${path}: ${body}`);
  return body;
}

export async function list<Item extends Resource>(path: string): Promise<Item[]> {
  return JSON.parse(await callApi('GET', path)).items;
}

/** Calls `onChange` with the whole collection, at once and after each change. After any error it begins anew. */
export async function watch<Item extends Resource>(path: string, onChange: (items: Item[]) => unknown): Promise<never> {
  for (;;) {
    await watchOnce(path, onChange).catch((error: Error) => console.error(`${path}: ${error.message}`));
    await sleep(RETRY_MS);
  }
}

async function watchOnce<Item extends Resource>(path: string, onChange: (items: Item[]) => unknown): Promise<void> {
  const first: { items: Item[]; metadata: { resourceVersion: string } } = JSON.parse(await callApi('GET', path));
  const items = new Map(first.items.map((item) => [item.metadata.uid, item]));
  await onChange(first.items);
  const url = `${API_URL}${path}?watch=true&resourceVersion=${first.metadata.resourceVersion}`;
  const input = await new Promise<IncomingMessage>((resolve, reject) =>
    get(url, access(), resolve).on('error', reject),
  );
  try {
    for await (const line of createInterface({ input })) {
      const { type, object }: { type: string; object: Item } = JSON.parse(line);
      if (type === 'ADDED' || type === 'MODIFIED') items.set(object.metadata.uid, object);
      else if (type === 'DELETED') items.delete(object.metadata.uid);
      else throw new Error(line);
      await onChange([...items.values()]);
    }
  } finally {
    input.destroy();
  }
}
