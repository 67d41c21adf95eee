/**
 * What a restore says if it does not fit, and at its end.
 */
import type { RestoreContext, Restored, Room, Shortage } from '../../../operations';
import { EXIT, Failure } from '../failure';
import { countText } from '../move-texts';
import type { VerbContext, VerbOptions } from '../verb';

/** @param mayFlush whether the input is a whole backup, so that `--flush` is a remedy */
export function refuseShortage({ control }: RestoreContext, shortage: Shortage | null, mayFlush: boolean): void {
  if (shortage === null) return;
  const { evicts, fitsAlone, fitsCompressed, needed, text } = shortage;
  const set = control === null ? 'CONFIG SET' : 'slotcache settings set';
  const remedies = [
    `run '${set} maxmemory ${needed}' first, with machines that have the memory for it`,
    ...(fitsCompressed ? [`run '${set} value-compression yes' first`] : []),
    ...(fitsAlone && mayFlush ? ['delete all present keys with --flush'] : []),
    ...(evicts ? ['accept evictions with --force'] : []),
  ];
  throw new Failure(EXIT.refused, [`${text}; no key was restored`, ...remedies].join('\n  try: '));
}

/** @param more what else was restored */
export function showOutcome(
  context: VerbContext,
  { failure, ...outcome }: Restored & Record<string, unknown>,
  room: Room | null,
  more: string,
  options: VerbOptions,
): void {
  const text = `restored ${countText(outcome.keys)} keys${more}`;
  if (failure !== '') throw new Failure(EXIT.refused, `${text}, but ${failure}\nOnly a part is restored.`);
  showEvictions(context, outcome, text, options.force === true || room?.expectsEvictions === true);
}

/** An estimate may be wrong, and clients may write meanwhile. So evictions are possible although the data seemed to fit. */
export function showEvictions(
  context: VerbContext,
  outcome: { evicted: number },
  text: string,
  isAccepted: boolean,
): void {
  if (outcome.evicted === 0) return context.show(outcome, text);
  const loss = `${text}, but ${countText(outcome.evicted)} keys were evicted`;
  if (isAccepted) return context.show(outcome, loss);
  throw new Failure(EXIT.degraded, `${loss}. The others stay. To keep all, add memory, and repeat it with --replace`);
}
