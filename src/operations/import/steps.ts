/**
 * The steps that follow, verify, switch and stop a dual write. Each reads its state from the config servers first, so it can be
 * repeated after an interruption at any point.
 */
import { CacheError } from '../../base';
import type { DualWriteReply } from '../../nodes/config';
import type { Verification } from '../../parts/views';
import type { DualWriteMode } from '../../slots';
import { poll, rest, type OperationContext } from '../context';
import type { ConfigClient } from '../control/client';
import { Problem } from '../problem';
import { refuseOtherWriters } from './other-writers';
import { isInSync, Progress, type Running } from './progress';
import { isPreventedSwitch, retrySwitch } from './retry-switch';

export interface ImportContext extends OperationContext {
  readonly control: ConfigClient;
  /** Makes the error for a problem of the mirror that does not pass by itself. */
  stuck(shown: Running): Error;
  /** It is called with each state for which a step goes on waiting. */
  readonly observe?: ((shown: Running) => Promise<void>) | undefined;
}

export type Verified = Running & { readonly verification: Omit<Verification, 'number' | 'isComplete'> };

export class ImportSteps {
  constructor(private readonly context: ImportContext) {}

  /** Waits for the end of a start, switch or stop, which an interrupted try may have begun. */
  settled(): Promise<DualWriteReply> {
    return poll(this.context, async () => {
      const shown = await this.context.control.read('DUALWRITE SHOW');
      if (shown.mode === 'off' || shown.phase === 'running') return shown;
      throw new CacheError('TIMEOUT', `the dual write is ${shown.phase}`);
    });
  }

  /** Gives up if the mirror has a problem and gets no further than it has been. */
  async watch(isOver: (shown: Running) => boolean): Promise<Running> {
    const { context } = this;
    const progress = new Progress();
    for (; ; await rest(context)) {
      const shown = await poll(context, () => context.control.read('DUALWRITE SHOW'));
      if (shown.mode === 'off')
        throw new Problem('conflict', "the dual write was stopped; 'slotcache events' says why");
      if (shown.phase === 'running' && isOver(shown)) return shown;
      await context.observe?.(shown);
      const { stalledMs, text } = progress.read(shown, context.world.clock.monotonicMs());
      if (stalledMs > context.patienceMs) throw context.stuck(shown);
      context.report(text);
    }
  }

  /** The mirror copies the keys that differ again, so a repetition can succeed. */
  async verify(): Promise<Verified> {
    await this.context.control.change('DUALWRITE VERIFY');
    return (await this.watch(({ verification }) => verification?.state === 'complete')) as Verified;
  }

  /** Resolves with null, or with what has prevented all attempts. */
  async switchTo(mode: DualWriteMode, ignoresWriters = false): Promise<string | null> {
    const { context } = this;
    await this.watch((shown) => shown.mode === mode || isInSync(shown));
    if (mode === 'target-first' && !ignoresWriters) await refuseOtherWriters(context);
    try {
      await retrySwitch(context, () => context.control.change('DUALWRITE SET-MODE', mode));
      return null;
    } catch (error) {
      if (isPreventedSwitch(error)) return error.obstacle;
      throw error;
    }
  }

  async stop(isForced: boolean): Promise<void> {
    if ((await this.settled()).mode !== 'off')
      await this.context.control.change('DUALWRITE STOP', ...(isForced ? ['FORCE'] : []));
  }
}
