/**
 * Checks and types that only settings of a Redis server need: names of files and hosts, process titles, keyspace
 * events. The reasons for a refusal are Redis' texts.
 */
import { Refusal, single, someOf, type Setting, type Traits } from '../../../base';

/** Requires a name without a directory. `noun` is the word for it in the reason. */
export function fileName(setting: string, noun: string): (value: string) => string | null {
  return (value) => (/[/\\]/.test(value) ? `${setting} can't be a path, just a ${noun}` : null);
}

/** Like {@link fileName}, but the name must not be empty. */
export function neededFileName(setting: string, noun: string): (value: string) => string | null {
  const check = fileName(setting, noun);
  return (value) => (value === '' ? `${setting} can't be empty` : check(value));
}

export function hostName(value: string): string | null {
  if (value.length >= 256) return 'Hostnames must be less than 256 characters';
  return /^[A-Za-z0-9.-]*$/.test(value) ? null : 'Hostnames may only contain alphanumeric characters, hyphens or dots';
}

/** Whether the arguments of `replicaof` are "no one", which makes the node a master. */
export function isNoOne(words: readonly string[]): boolean {
  return words.length === 2 && words[0].toLowerCase() === 'no' && words[1].toLowerCase() === 'one';
}

/** Checks the arguments of `replicaof` that name a master. */
export function hostAndPort(words: readonly string[]): string | null {
  if (words.length !== 2) return 'wrong number of arguments';
  return /^\d{1,5}$/.test(words[1]) && Number(words[1]) <= 65535 ? null : 'Invalid master port';
}

/** Checks the values of `oom-score-adj-values`: for a master, a replica and a child process. */
export function oomScores(words: readonly string[]): string | null {
  if (words.length !== 3) return 'wrong number of arguments';
  const valid = words.every((word) => /^[+-]?\d{1,5}$/.test(word) && Math.abs(Number(word)) <= 2000);
  return valid ? null : 'Invalid oom-score-adj-values, elements must be between -2000 and 2000.';
}

export function processTitle(value: string): string | null {
  const rest = value.replace(/\{(title|listen-addr|server-mode|port|tls-port|unixsocket|config-file)\}/g, '');
  return /[{}]/.test(rest) ? 'template format is invalid or contains unknown variables' : null;
}

/** `failover` is Valkey's word for what a managed master does by default. */
const SHUTDOWN_WORDS = ['default', 'save', 'nosave', 'now', 'force', 'failover'] as const;

/** Options of `shutdown-on-sigint` and `shutdown-on-sigterm`. */
export function shutdownOptions(traits: Traits): Setting<readonly (typeof SHUTDOWN_WORDS)[number][]> {
  return someOf(SHUTDOWN_WORDS, {
    ...traits,
    check: (value) =>
      value.includes('save') && value.includes('nosave')
        ? "shutdown options SAVE and NOSAVE can't be used simultaneously"
        : null,
  });
}

/** The event classes that "A" includes, in the order in which they are shown. */
const EVENTS_OF_ALL = 'g$lshzxetd';
/**
 * The other letters: arrays (a), which have no events here, new and overwritten keys (n, o), changes of type (c), misses (m),
 * and the channels for keys (K, E) and for fields (S, T, I, V).
 */
const EVENTS_APART = 'anocKEmSTIV';

/** Classes of keyspace events by Redis' letters, sorted as Redis shows them: "KEA" becomes "AKE". */
export function keyspaceEvents(traits: Traits): Setting<string> {
  return single(
    '',
    { takes: 'letters of `Ag$lshzxeKEtmdnocaSTIV`', ...traits },
    (text) => {
      if (!/^[Ag$lshzxeKEtmdnocaSTIV]*$/.test(text)) {
        return new Refusal("Invalid event class character. Use 'Ag$lshzxeKEtmdnocaSTIV'.");
      }
      const chosen = EVENTS_OF_ALL.split('').filter((letter) => text.includes('A') || text.includes(letter));
      const all = chosen.length === EVENTS_OF_ALL.length;
      return (
        (all ? 'A' : chosen.join('')) +
        EVENTS_APART.split('')
          .filter((letter) => text.includes(letter) && !(all && letter === 'a'))
          .join('')
      );
    },
    (value) => value,
    (value) => JSON.stringify(value),
  );
}
