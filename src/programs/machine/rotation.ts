/**
 * The next step of a machine whose secret changes. This is a pure function.
 *
 * The operator replaces the file on each machine, in any order. A machine first accepts the new key too. It uses that key
 * when all machines accept it, and refuses the former one when none uses it any more. So whatever a daemon sends, all
 * others accept. No machine leads, and putting the former secret back takes the same steps.
 */
import type { Card } from './cards';
import { fingerprintOf, type Keys } from './credentials';

type Said = Pick<Card, 'host' | 'uses' | 'accepts'>;

/**
 * @param wanted the key of the secret in the file
 * @param hosts all machines of the cluster, including this one
 * @returns the next keys, the machines that it waits for, or null if there is nothing to do
 */
export function nextKeys(
  { other, used }: Keys,
  wanted: string,
  hosts: readonly string[],
  cards: readonly Said[],
): Keys | { readonly waitsFor: readonly string[] } | null {
  const whenAll = (isReady: (card: Said) => boolean, keys: Keys): ReturnType<typeof nextKeys> => {
    const waitsFor = hosts.filter((host) => !cards.some((card) => card.host === host && isReady(card)));
    return waitsFor.length === 0 ? keys : { waitsFor };
  };
  if (other === null) return wanted === used ? null : { used, other: wanted };
  const name = fingerprintOf(other);
  // If a third secret arrives while two are in use, all machines first agree on one of those.
  const givesWay = wanted !== used && other < used && cards.some(({ uses }) => uses.includes(name));
  if (wanted === other || givesWay)
    return whenAll(({ accepts }) => accepts.includes(name), { used: other, other: used });
  return whenAll(({ uses }) => !uses.includes(name), { used, other: null });
}
