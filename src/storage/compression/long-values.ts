/**
 * LongValues: compresses values of several frames, one frame at a time, and on another thread unless a writer waits.
 *
 * Such a value waits here until it is due. Each step looks it up and offers it again, so nothing points into the arena
 * between two steps. If it changes meanwhile (`CompressedValues.watched`), it goes to the end of the line.
 */
import { MIB, sum, type Bytes } from '../../base';
import type { Address } from '../memory/arena';
import type { CompressedValues } from './compressed-values';
import { compressFrame, compressFrameAside, FRAME_BYTES, frameCount, joinFrames, plainFrame } from './frames';
import { STORED_SHARE_MAX } from './parts';
import type { Place } from './queue';

/** A value rests for longer the more it would cost to make it plain again. */
const REST_TICKS_MIN = 2;
const REST_TICKS_MAX = 60;
/** A value is given up if so many frames at its beginning have not shrunk. */
const TRIED_FRAMES = 4;

interface Waiting extends Place {
  readonly name: string;
  readonly bytes: number;
  readonly dueAtTick: number;
  readonly interruptedAtTick: number;
}

interface Work {
  readonly waiting: Waiting;
  readonly frames: Uint8Array[];
  isAside: boolean;
}

const nameOf = ({ database, hash, part }: Place): string => `${database.index} ${hash} ${part}`;

export class LongValues {
  /** The plain length of all that wait. */
  bytes = 0;
  usesThreads = false;
  private readonly line = new Map<string, Waiting>();
  private work: Work | null = null;
  /** The value of the step that is running, until it is offered. */
  private stepping: Waiting | null = null;
  private isUrgent = false;
  private ticks = 0;

  constructor(private readonly values: CompressedValues) {}

  get count(): number {
    return this.line.size;
  }

  /** Whether another thread has a frame. */
  get isAside(): boolean {
    return this.work?.isAside === true;
  }

  tick(): void {
    this.ticks++;
  }

  clear(): void {
    this.line.clear();
    this.bytes = 0;
    this.work = null;
  }

  /** Has `convert` offer the next value. An urgent step neither waits nor lets it rest. Returns false if there is no step. */
  step(isUrgent: boolean, convert: (place: Place) => void): boolean {
    if (this.line.size === 0 || (this.isAside && !isUrgent)) return false;
    const isDue = (each: Waiting): boolean => this.ticks >= (isUrgent ? each.interruptedAtTick + 1 : each.dueAtTick);
    const waiting = this.work?.waiting ?? this.line.values().find(isDue);
    if (waiting === undefined) return false;
    this.stepping = waiting;
    this.isUrgent = isUrgent;
    convert(waiting);
    if (this.stepping !== null) this.end(waiting);
    this.stepping = null;
    return true;
  }

  /** Returns the compressed value after the last step, or null if it does not shrink. */
  offer(place: Place, block: Address, value: Bytes, takesAll: boolean): Bytes | null | 'later' {
    const { stepping: waiting, values } = this;
    this.stepping = null;
    if (waiting === null) return this.add(place, value.length, -1);
    if (this.work !== null && values.watched !== block) {
      this.end(waiting);
      return this.add(place, value.length, this.ticks);
    }
    values.watched = block;
    const { frames } = this.work ?? this.begin(waiting);
    const count = frameCount(value.length);
    if (frames.length < count) this.compressNext(plainFrame(value, frames.length));
    const plainBytes = Math.min(value.length, frames.length * FRAME_BYTES);
    if (frames.length < count && frames.length !== TRIED_FRAMES) return 'later';
    const shrinks = takesAll || sum(frames, ({ length }) => length) <= plainBytes * STORED_SHARE_MAX;
    if (shrinks && frames.length < count) return 'later';
    this.end(waiting);
    return shrinks ? joinFrames(frames, value.length) : null;
  }

  private add(place: Place, bytes: number, interruptedAtTick: number): 'later' {
    const name = nameOf(place);
    const known = this.line.get(name);
    if (known?.database === place.database && known.bytes === bytes) return 'later';
    if (known !== undefined) this.end(known);
    const dueAtTick = this.ticks + Math.min(REST_TICKS_MAX, REST_TICKS_MIN + Math.floor(bytes / MIB));
    this.line.set(name, { ...place, name, bytes, dueAtTick, interruptedAtTick });
    this.bytes += bytes;
    return 'later';
  }

  private begin(waiting: Waiting): Work {
    return (this.work = { waiting, frames: [], isAside: false });
  }

  private end(waiting: Waiting): void {
    if (this.line.delete(waiting.name)) this.bytes -= waiting.bytes;
    if (this.work?.waiting === waiting) this.work = null;
  }

  private compressNext(plain: Bytes): void {
    const work = this.work!;
    const index = work.frames.length;
    work.isAside = this.usesThreads && !this.isUrgent;
    if (!work.isAside) return void work.frames.push(compressFrame(plain));
    compressFrameAside(plain, (frame) => {
      // An urgent step may have done the same frame meanwhile.
      if (work.frames.length !== index) return;
      work.isAside = false;
      if (frame !== null) work.frames.push(frame);
    });
  }
}
