/**
 * Secrets: keeps the keys of a machine in line with its secret file. rotation.ts chooses each step, and this class takes it.
 *
 * A machine tells the others that it accepts a key only when that is *settled*: all its daemons have had it for a while.
 */
import type { Facts } from '../../operations/machines/facts';
import { TLS_RELOAD_SECONDS } from '../../platform/agent';
import { applicationUserOf, passwordRule } from '../ctl/url';
import { firstKeysOf, keysAfterAbsence } from './admission';
import type { Card } from './cards';
import { acceptedOf, applicationPasswordOf, fingerprintOf, type Keys } from './credentials';
import type { MachineHost } from './machine';
import { nextKeys } from './rotation';

/** After this time a daemon has read its new certificates, and a connection that was being opened has logged in. */
const KEYS_SETTLE_MS = 1000 * TLS_RELOAD_SECONDS + 1500;

export class Secrets {
  private settledKeys: Keys;
  private appliedMs = Infinity;

  constructor(private readonly machine: MachineHost) {
    this.settledKeys = firstKeysOf(machine.site);
  }

  /** The daemons begin with the keys of the record. */
  start(): void {
    this.keysChanged();
    this.settledKeys = this.machine.record.keys;
  }

  keysChanged(): void {
    const { record, surroundings } = this.machine;
    surroundings.cards.useKeys(record.keys, record.crossCertificates);
    this.appliedMs = Infinity;
  }

  /** Must be called after the daemons were given the record. */
  noteApplied(): void {
    const { daemons, record, world } = this.machine;
    const nowMs = world.clock.monotonicMs();
    this.appliedMs = daemons.isApplied ? Math.min(this.appliedMs, nowMs) : Infinity;
    if (nowMs - this.appliedMs >= KEYS_SETTLE_MS) this.settledKeys = record.keys;
    if (this.settledKeys !== record.keys) this.machine.noteBusy();
  }

  /** What the card says about the keys of the record, if there is one. */
  fingerprintsOf(keys = this.settledKeys): Pick<Card, 'accepts' | 'uses'> {
    const { settledKeys } = this;
    const settled = acceptedOf(keys).filter((key) => acceptedOf(settledKeys).includes(key));
    return { uses: [keys.used, settledKeys.used].map(fingerprintOf), accepts: settled.map(fingerprintOf) };
  }

  /** The others may have changed the secret while this machine was away. @param isRefused whether one of them has another */
  catchUp(cards: readonly Card[], isRefused: boolean): void {
    const { machine } = this;
    const { keys } = machine.record;
    const wanted = this.wantedKey();
    if (wanted === null) return;
    if (isRefused && !acceptedOf(keys).includes(wanted)) machine.store({ keys: { ...keys, other: wanted } });
    else if (this.settledKeys === keys) machine.store({ keys: keysAfterAbsence(keys, wanted, cards) });
  }

  async follow({ hosts, view }: Facts, cards: readonly Card[]): Promise<void> {
    const { machine } = this;
    const { keys } = machine.record;
    const wanted = this.wantedKey();
    const next = wanted === null ? null : nextKeys(keys, wanted, [...new Set([machine.site.host, ...hosts])], cards);
    if (next === null) return;
    machine.noteBusy();
    const wait = (what: string, remedy: string): void =>
      machine.troubles.note({
        kind: 'secret-waits',
        id: '',
        problem: `The change of the secret waits for ${what}.`,
        remedy,
      });
    if ('waitsFor' in next)
      return wait(
        next.waitsFor.join(', '),
        'Give all machines the same secret file. The change then takes some seconds.',
      );
    if (next.used !== keys.used) {
      // The password of the other Redis is encrypted with that of the config servers.
      if (view.dualWrite !== null) return wait('the end of the import', "See 'slotcache dualwrite show'.");
      // The former password of the applications stays valid until the operator ends it.
      if (applicationUserOf(view)?.accepts(applicationPasswordOf(keys.used)) === true)
        await machine.control.change('USER SET', 'default', passwordRule(applicationPasswordOf(next.used)));
    }
    if (next.other !== null) wait(machine.site.host, 'Wait a moment.');
    machine.store({ keys: next });
    const step =
      next.other === null
        ? 'accepts only one secret'
        : next.used === keys.used
          ? 'accepts the new secret too'
          : 'uses the new secret';
    machine.world.log('notice', `This machine ${step}`);
  }

  /** Returns null if the secret file is unusable. */
  private wantedKey(): string | null {
    const { site, surroundings, troubles } = this.machine;
    try {
      return surroundings.readKey();
    } catch (error) {
      const { host: id, options } = site;
      const problem = `${id} could not start again: ${(error as Error).message}.`;
      troubles.note({
        kind: 'secret-file',
        id,
        problem,
        remedy: `Copy the secret to ${options['secret-file']} there.`,
      });
      return null;
    }
  }
}
