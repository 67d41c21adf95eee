/**
 * NameCache: the last addresses of a cluster's own host names, for the time in which DNS does not answer.
 *
 * The machine that is lost with a master may also have had a DNS server, and just then everybody needs new connections.
 * Each connection still asks the resolver, and takes the last answer only if that is slow or fails. The answer that a name
 * does not exist is believed.
 *
 * An old address may belong to another server by now. So only the names of servers whose identity is checked are kept.
 */
import type { LookupAddress } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import { within, type Timers } from '../base';
import type { Address } from './connection';

/** This is well below the 200 ms in which a connection to a config server must be open. */
const PATIENCE_MS = 50;

interface Entry {
  addresses: LookupAddress[] | null;
  /** All callers share one question, because each would block a thread of libuv for many seconds. */
  question: Promise<LookupAddress[]> | null;
}

export class NameCache {
  private readonly entries = new Map<string, Entry>();

  constructor(
    private readonly timers: Timers,
    private readonly resolve: (host: string) => Promise<LookupAddress[]>,
  ) {}

  /** Keeps this name from now on, and resolves it ahead of its first use. */
  remember(host: string): void {
    if (isIP(host) !== 0) return;
    const entry = this.entries.get(host) ?? { addresses: null, question: null };
    this.entries.set(host, entry);
    if (entry.addresses === null) this.ask(host, entry).catch(() => undefined);
  }

  /** Null unless the first question about this name is open. */
  firstAnswer(host: string): Promise<unknown> | null {
    const entry = this.entries.get(host);
    return (entry?.addresses === null && entry.question?.catch(() => undefined)) || null;
  }

  /** The option `lookup` of node:net for a name that is kept; undefined for any other. */
  lookupOf(host: string): LookupFunction | undefined {
    const entry = this.entries.get(host);
    if (entry === undefined) return undefined;
    return (_host, { all }, done) => {
      this.addressesOf(host, entry).then(
        (addresses) => (all ? done(null, addresses) : done(null, addresses[0].address, addresses[0].family)),
        (error: Error) => done(error, []),
      );
    };
  }

  private addressesOf(host: string, entry: Entry): Promise<LookupAddress[]> {
    const question = this.ask(host, entry);
    return within(this.timers, PATIENCE_MS, 'DNS', question).catch(() => entry.addresses ?? question);
  }

  private ask(host: string, entry: Entry): Promise<LookupAddress[]> {
    entry.question ??= this.refresh(host, entry).finally(() => (entry.question = null));
    return entry.question;
  }

  private async refresh(host: string, entry: Entry): Promise<LookupAddress[]> {
    try {
      entry.addresses = await this.resolve(host);
      return entry.addresses;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOTFOUND') entry.addresses = null;
      throw error;
    }
  }
}

/** Only programs have one, so that nodes on a simulated network ask no real resolver. */
let cache: NameCache | null = null;

/** A command runs once, so it cannot leave the first answer to a later attempt. */
let waitsForNames = false;

export function useNameCache(timers: Timers, isCommand = false): void {
  cache = new NameCache(timers, async (host) => {
    const { promises, ADDRCONFIG } = await import('node:dns');
    return promises.lookup(host, { all: true, hints: ADDRCONFIG });
  });
  waitsForNames = isCommand;
}

/** In a command, resolves after the first answer about a kept name, so that no time limit includes it. Otherwise null. */
export function firstLookupOf(host: string): Promise<unknown> | null {
  return waitsForNames ? cache!.firstAnswer(host) : null;
}

/** The option `lookup` for a caller that connects to several hosts, such as an agent of node:http. */
export const lookUpAny: LookupFunction = (host, options, done) => {
  const kept = cache?.lookupOf(host);
  if (kept !== undefined) kept(host, options, done);
  else void import('node:dns').then(({ lookup }) => lookup(host, options, done));
};

export function rememberName(host: string): void {
  cache?.remember(host);
}

export function lookupOf(address: Address): LookupFunction | undefined {
  return 'host' in address ? cache?.lookupOf(address.host) : undefined;
}
