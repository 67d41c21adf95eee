/**
 * The cluster's DNS server. It has the A records of Services, and of the pods behind headless Services. It forwards
 * nothing, so every other name does not exist. While the API server is down, it answers with what it last knew.
 *
 * A scenario is another process, and asks for stale answers through a file.
 */
import { createSocket } from 'node:dgram';
import { readFileSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { randomUUID } from 'node:crypto';
import { type Resource, watch } from './api';
import { DOMAIN, NODE_ADDRESS, STATE } from './layout';

const FAULTS_FILE = `${STATE}/dns-faults.json`;

// The format of messages is that of RFC 1035, section 4.1.
const HEADER_BYTES = 12;
const TYPE_A = 1;
const AUTHORITATIVE_ANSWER = 0x8580;
const NO_SUCH_NAME = 3;
/** A pointer to the name in the question, type A, class IN, a lifetime of 0, and the length of an address. */
const RECORD_HEAD = [0xc0, HEADER_BYTES, 0, TYPE_A, 0, 1, 0, 0, 0, 0, 0, 4];

export interface DnsFaults {
  readonly pinned: Record<string, string | null>;
  cacheSeconds: number;
}

interface Service extends Resource {
  readonly spec: { readonly clusterIP: string };
}

interface EndpointSlice extends Resource {
  readonly endpoints: { addresses: string[]; hostname?: string; conditions: { ready: boolean } }[] | null;
}

export async function setDnsFaults(faults: DnsFaults = { pinned: {}, cacheSeconds: 0 }): Promise<void> {
  const draft = `${FAULTS_FILE}.${randomUUID()}`;
  await writeFile(draft, JSON.stringify(faults));
  await rename(draft, FAULTS_FILE);
}

export function serveDns(): Promise<never> {
  let services: Service[] = [];
  let slices: EndpointSlice[] = [];
  const cache = new Map<string, { addresses: string[]; atMs: number }>();
  const lookUp = (name: string): string[] => {
    const { pinned, cacheSeconds }: DnsFaults = JSON.parse(readFileSync(FAULTS_FILE, 'utf8'));
    if (typeof pinned[name] === 'string') return [pinned[name]];
    const cached = cache.get(name);
    if (cached !== undefined && performance.now() - cached.atMs < cacheSeconds * 1000) return cached.addresses;
    const addresses = addressesOf(name, services, slices);
    cache.set(name, { addresses, atMs: performance.now() });
    return addresses;
  };
  const socket = createSocket('udp4', (query, { port, address }) =>
    socket.send(answerTo(query, lookUp), port, address),
  );
  socket.bind(53, NODE_ADDRESS);
  return Promise.race([
    watch<Service>('/api/v1/services', (items) => (services = items)),
    watch<EndpointSlice>('/apis/discovery.k8s.io/v1/endpointslices', (items) => (slices = items)),
  ]);
}

function addressesOf(name: string, services: readonly Service[], slices: readonly EndpointSlice[]): string[] {
  const service = services.find(({ metadata }) => name === `${metadata.name}.${metadata.namespace}.svc.${DOMAIN}`);
  if (service !== undefined && service.spec.clusterIP !== 'None') return [service.spec.clusterIP];
  return slices.flatMap(({ metadata, endpoints }) => {
    const owner = `${metadata.labels?.['kubernetes.io/service-name']}.${metadata.namespace}.svc.${DOMAIN}`;
    return (endpoints ?? [])
      .filter(({ hostname, conditions }) => conditions.ready && (name === owner || name === `${hostname}.${owner}`))
      .flatMap(({ addresses }) => addresses);
  });
}

function answerTo(query: Buffer, lookUp: (name: string) => string[]): Buffer {
  const labels: string[] = [];
  let at = HEADER_BYTES;
  for (; query[at] > 0; at += query[at] + 1) labels.push(query.toString('latin1', at + 1, at + 1 + query[at]));
  const addresses = lookUp(labels.join('.').toLowerCase());
  const answers = query.readUInt16BE(at + 1) === TYPE_A ? addresses : [];

  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt16BE(query.readUInt16BE(0), 0);
  header.writeUInt16BE(AUTHORITATIVE_ANSWER | (addresses.length === 0 ? NO_SUCH_NAME : 0), 2);
  header.writeUInt16BE(1, 4);
  header.writeUInt16BE(answers.length, 6);
  const question = query.subarray(HEADER_BYTES, at + 5);
  const records = answers.map((address) => Buffer.from([...RECORD_HEAD, ...address.split('.').map(Number)]));
  return Buffer.concat([header, question, ...records]);
}
