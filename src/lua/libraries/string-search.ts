/**
 * `find`, `match`, `gmatch` and `gsub` of the string library.
 */
import { isDigit } from '../../base';
import { failOnArgument, int32At, integerAt, stringAt, type Arguments } from '../runtime/arguments';
import { callBack } from '../runtime/calls';
import { fail } from '../runtime/errors';
import { getIndex } from '../runtime/indexing';
import { defer, enter, mustPause } from '../runtime/machine';
import { toText } from '../runtime/numbers';
import { NATIVE_SITE } from '../runtime/site';
import { StringBuilder, untilZero } from '../runtime/strings';
import { Table } from '../runtime/table';
import {
  firstOf,
  isTruthy,
  NO_RESULTS,
  PENDING,
  typeOf,
  type Activation,
  type LuaFunction,
  type LuaValue,
  type Outcome,
  type Results,
} from '../runtime/values';
import { Matcher } from './matcher';

const SPECIAL = /[$%(*+\-.?[^]/;
/** For a longer text, `indexOf` of V8 can take the product of both lengths. */
const LINEAR_SEARCH_MAX = 250;

export function find(...args: LuaValue[]): Outcome {
  const subject = stringAt(args, 0);
  const wanted = stringAt(args, 1);
  if (!isTruthy(args[3]) && SPECIAL.test(untilZero(wanted))) return search(matcherOf(args), resultsOfFind);
  const start = startOf(args, subject);
  if (wanted.length > LINEAR_SEARCH_MAX) return enter(findLong(subject, wanted, start));
  const at = subject.indexOf(wanted, start);
  return at < 0 ? undefined : [at + 1, at + wanted.length];
}

function* findLong(subject: string, wanted: string, start: number): Activation {
  const head = wanted.slice(0, LINEAR_SEARCH_MAX);
  for (let at = subject.indexOf(head, start); at >= 0; at = subject.indexOf(head, at + 1)) {
    if (subject.slice(at, at + wanted.length) === wanted) return [at + 1, at + wanted.length];
    if (mustPause(wanted.length)) yield;
  }
  return undefined;
}

function resultsOfFind(matcher: Matcher): Results {
  if (!matcher.isFound) return undefined;
  const bounds = [matcher.start + 1, matcher.end];
  return matcher.captureCount === 0 ? bounds : [...bounds, ...matcher.captures()];
}

export function match(...args: LuaValue[]): Outcome {
  return search(matcherOf(args), resultsOfMatch);
}

function resultsOfMatch(matcher: Matcher): Results {
  return matcher.isFound ? matcher.captures() : undefined;
}

export function gmatch(...args: LuaValue[]): LuaFunction {
  const matcher = new Matcher(stringAt(args, 0), stringAt(args, 1), false);
  return () => {
    if (matcher.isFound) matcher.moveOn();
    else matcher.moveTo(matcher.start);
    return search(matcher, resultsOfIteration);
  };
}

function resultsOfIteration(matcher: Matcher): Results {
  return resultsOfMatch(matcher) ?? NO_RESULTS;
}

function matcherOf(args: Arguments): Matcher {
  const matcher = new Matcher(stringAt(args, 0), stringAt(args, 1));
  matcher.moveTo(startOf(args, matcher.subject));
  return matcher;
}

function startOf(args: Arguments, { length }: string): number {
  const position = integerAt(args, 2, 1);
  return Math.max(0, Math.min(length, position < 0 ? length + position : position - 1));
}

function search(matcher: Matcher, resultsOf: (matcher: Matcher) => Results): Outcome {
  return matcher.search() ? resultsOf(matcher) : defer(continueSearch(matcher, resultsOf));
}

function* continueSearch(matcher: Matcher, resultsOf: (matcher: Matcher) => Results): Activation {
  while (!matcher.search()) yield;
  return resultsOf(matcher);
}

export function gsub(...args: LuaValue[]): Outcome {
  const matcher = new Matcher(stringAt(args, 0), stringAt(args, 1));
  const limit = int32At(args, 3, matcher.subject.length + 1);
  const given = args[2];
  const replacement = typeof given === 'function' || given instanceof Table ? given : toText(given);
  if (replacement === undefined) failOnArgument(2, 'string/function/table expected');
  return enter(replaceAll(matcher, replacement, matcher.isAnchored ? Math.min(1, limit) : limit));
}

function* replaceAll(matcher: Matcher, replacement: string | Table | LuaFunction, limit: number): Activation {
  const { subject } = matcher;
  const result = new StringBuilder();
  let copied = 0;
  let count = 0;
  for (; count < limit; count++, matcher.moveOn()) {
    while (!matcher.search()) yield;
    if (!matcher.isFound) break;
    result.add(subject.slice(copied, matcher.start));
    copied = matcher.end;
    if (typeof replacement === 'string') {
      for (let at = 0; at < replacement.length; at = expand(replacement, at, matcher, result)) if (mustPause(2)) yield;
    } else {
      const outcome =
        replacement instanceof Table
          ? getIndex(replacement, matcher.capture(0), NATIVE_SITE)
          : callBack(replacement, matcher.captures());
      const value = firstOf(outcome === PENDING ? yield outcome : outcome);
      const text = isTruthy(value) ? toText(value) : matcher.matched;
      result.add(text ?? fail(`invalid replacement value (a ${typeOf(value)})`));
    }
    if (mustPause(4)) yield;
  }
  result.add(subject.slice(copied));
  return [result.finish(), count];
}

/** Adds a template up to and including its next `%` escape. Returns the position after that. */
function expand(template: string, start: number, matcher: Matcher, result: StringBuilder): number {
  const at = template.indexOf('%', start);
  result.add(template.slice(start, at < 0 ? template.length : at));
  if (at < 0) return template.length;
  const escaped = template[at + 1] ?? '\0';
  if (!isDigit(escaped.charCodeAt(0))) result.add(escaped);
  else result.add(escaped === '0' ? matcher.matched : String(matcher.capture(Number(escaped) - 1)));
  return at + 2;
}
