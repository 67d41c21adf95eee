/**
 * Parses the options of BF.RESERVE and BF.INSERT. Redis is lax about both, and sends them to its replicas as they came.
 * So they must mean the same here, however they are spelled. Each function returns the text of the error if there is one.
 */
import {
  BLOOM_CAPACITY_MAX,
  BLOOM_EXPANSION_MAX,
  ERROR_RATE_MAX,
  ERROR_RATE_RANGE,
  isErrorRate,
  parseDouble,
  parseInt64,
} from '../../../base';
import type { Call } from '../../../parts/call';
import { wrongArity } from '../../../commands/errors';
import type { FilterParameters } from '../shape';

const RESERVE_ARGC_MAX = 7;

export interface Insertion {
  /** It is null if a missing filter must not be created. */
  readonly parameters: FilterParameters | null;
  readonly firstItem: number;
}

export function defaultParameters(call: Call): FilterParameters {
  const { values } = call.node.settings;
  const expansion = values['bf-expansion-factor'];
  return {
    errorRate: values['bf-error-rate'],
    capacity: values['bf-initial-size'],
    expansion,
    isScaling: expansion > 0,
  };
}

/** An option may stand anywhere, even in the place of the key, and other words are ignored. */
export function parseReserve(call: Call): FilterParameters | string {
  if (call.argc > RESERVE_ARGC_MAX) return wrongArity('bf.reserve');
  const errorRate = parseDouble(call.arg(2));
  if (Number.isNaN(errorRate)) return 'ERR bad error rate';
  if (!isErrorRate(errorRate)) return `ERR error rate must be in the range ${ERROR_RATE_RANGE}`;
  const capacity = integerAt(call, 3);
  if (Number.isNaN(capacity)) return 'ERR bad capacity';
  if (!isCapacity(capacity)) return `ERR capacity must be in the range [1, ${BLOOM_CAPACITY_MAX}]`;
  const parameters = { ...defaultParameters(call), errorRate: Math.min(errorRate, ERROR_RATE_MAX), capacity };
  const isNonScaling = positionOf(call, 'nonscaling') !== null;
  if (isNonScaling) parameters.isScaling = false;
  const position = positionOf(call, 'expansion');
  if (position === null) return parameters;
  if (position === call.argc - 1) return 'ERR no expansion';
  const expansion = integerAt(call, position + 1);
  if (Number.isNaN(expansion)) return 'ERR bad expansion';
  // A master that has accepted an expansion has a default that allows one, whatever ours is.
  const mayExpand = call.isReplay ? !isNonScaling : parameters.isScaling;
  if (expansion !== 0 && !mayExpand) return 'Nonscaling filters cannot expand';
  if (!isExpansion(expansion)) return `ERR expansion must be in the range [0, ${BLOOM_EXPANSION_MAX}]`;
  return { ...parameters, expansion, isScaling: expansion > 0 };
}

export function parseInsert(call: Call): Insertion | string {
  const parameters = defaultParameters(call);
  let mayCreate = true;
  for (let i = 2; i < call.argc; i++) {
    const option = insertOptionAt(call, i);
    if (option === null) return 'Unknown argument received';
    if (i === call.argc - 1) break;
    switch (option) {
      case 'items':
        if (parameters.expansion === 0) parameters.isScaling = false;
        return { parameters: mayCreate ? parameters : null, firstItem: i + 1 };
      case 'nocreate':
        mayCreate = false;
        break;
      case 'nonscaling':
        parameters.isScaling = false;
        break;
      case 'capacity':
        parameters.capacity = integerAt(call, ++i);
        if (!isCapacity(parameters.capacity)) return 'Bad capacity';
        break;
      case 'expansion':
        parameters.expansion = integerAt(call, ++i);
        if (!isExpansion(parameters.expansion)) return 'Bad expansion';
        break;
      case 'error': {
        const errorRate = parseDouble(call.arg(++i));
        if (!isErrorRate(errorRate)) return 'Bad error rate';
        parameters.errorRate = Math.min(errorRate, ERROR_RATE_MAX);
      }
    }
  }
  return wrongArity('bf.insert');
}

/** Only the letters that tell the options apart count. */
function insertOptionAt(call: Call, i: number) {
  if (hasLetter(call, i, 0, 'i')) return 'items';
  if (hasLetter(call, i, 0, 'c')) return 'capacity';
  if (hasLetter(call, i, 0, 'e')) return hasLetter(call, i, 1, 'r') ? 'error' : 'expansion';
  if (hasLetter(call, i, 0, 'n')) return hasLetter(call, i, 2, 'c') ? 'nocreate' : 'nonscaling';
  return null;
}

function hasLetter({ args }: Call, i: number, position: number, lowerCase: string): boolean {
  const at = args.starts[i] + position;
  return at < args.ends[i] && (args.buffer[at] | 0x20) === lowerCase.charCodeAt(0);
}

function positionOf(call: Call, word: string): number | null {
  for (let i = 1; i < call.argc; i++) if (call.is(i, word)) return i;
  return null;
}

/** Returns NaN unless argument i is an integer of 64 bits. */
function integerAt(call: Call, i: number): number {
  return Number(parseInt64(call.arg(i)) ?? NaN);
}

function isCapacity(value: number): boolean {
  return value >= 1 && value <= BLOOM_CAPACITY_MAX;
}

function isExpansion(value: number): boolean {
  return value >= 0 && value <= BLOOM_EXPANSION_MAX;
}
