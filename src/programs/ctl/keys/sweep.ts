/**
 * The steps of `slotcache keys delete` and `keys expire`. They record their keys as a restore does, so the undo touches no others.
 */
import { periodMs, periodRule, SECOND_MS, shownWord, sum } from '../../../base';
import { hasKeys, KeySweep, RestoreRecord } from '../../../operations';
import { countText, shellWord } from '../../../parts/documents';
import { choiceOf } from '../dump/choice';
import { askForPassword, membersOf, targetOf } from '../dump/steps';
import { undoCommandOf } from '../dump/undo';
import { EXIT, Failure } from '../failure';
import { type VerbContext, type VerbOptions } from '../verb';

/** Without a time as its second argument, it deletes the keys. */
export async function sweepKeys(context: VerbContext, options: VerbOptions): Promise<void> {
  const [pattern] = context.args;
  const time = context.args.at(1) ?? null;
  if (context.namesAdmin === true)
    throw new Failure(
      EXIT.usage,
      'on the platform, name a cluster and one key. For a pattern, add --servers or --node-dir',
    );
  const ttlMs = time === null ? null : ttlMsOf(time);
  const target = await targetOf(context, options);
  await hasKeys(target).catch(askForPassword(options, 'the proxy', '--proxy-password-file'));
  const nodes = await membersOf(context, options);
  const hasHistory = await RestoreRecord.isPossible(nodes).catch(
    askForPassword(options, 'the data nodes', '--server-password-file'),
  );
  const sweep = await KeySweep.prepare(target, { pattern, databases: choiceOf(options).databases, ttlMs });
  const matched = sum(sweep.found, ({ count }) => count);
  if (matched === 0) return context.show({ matched, changed: 0, undo: null }, `no key matches ${shellWord(pattern)}`);
  for (const { count, database, examples } of sweep.found)
    context.say(`${countText(count)} keys of database ${database} match, such as ${examples.join(', ')}`);
  if (!hasHistory)
    context.say(
      `This cannot be undone, because ${options.standalone === undefined ? 'not all servers keep a' : 'the server keeps no'} history.`,
    );
  await context.confirm(options, {
    question: time === null ? 'Delete them?' : `Let them expire in ${time} at the latest?`,
    yesDoes: time === null ? 'deletes them' : 'lets them expire',
    declined: 'nothing was changed',
  });
  const record = await RestoreRecord.begin(nodes);
  if (record === null && hasHistory) throw new Failure(EXIT.refused, 'the history is gone, so nothing was changed');
  const undoBy = (option: string): string | null => record && undoCommandOf(record, context, options, option);
  const undo = undoBy(time === null ? '--only-missing' : '--only-expiry');
  if (undo !== null) {
    context.say(`to undo this: ${undo}`);
    if (time !== null) context.say(`and for the keys that are gone by then: ${undoBy('--only-missing')}`);
    context.say('Keys that return have their values of that second.');
  }
  const changed = await sweep.run(record?.addAtOnce);
  const done = time === null ? `deleted ${countText(changed)} keys` : `${countText(changed)} keys expire in ${time}`;
  context.show({ matched, changed, undo }, done);
}

function ttlMsOf(time: string): number {
  if (/^[1-9]\d{0,8}s$/.test(time)) return parseInt(time, 10) * SECOND_MS;
  const fault = periodRule('never').faultOf(time);
  const ms = fault === null ? periodMs(time) : null;
  if (ms !== null) return ms;
  const rule = fault?.startsWith('must not') === true ? fault : `is such as 90s, 30m, 6h or 7d, not ${shownWord(time)}`;
  throw new Failure(EXIT.usage, `the time ${rule}`);
}
