/**
 * Thread: a stack of interrupted calls. An execution has one, and each coroutine is one.
 */
import type { Site } from './site';
import type { Activation, LuaFunction } from './values';

export interface Frame {
  readonly activation: Activation;
  /** Where the function was called. */
  readonly caller: Site;
  /** Whether it catches errors. Other frames are dropped when an error passes. */
  readonly isProtected: boolean;
  /** How many frames up to this one were called by a library function or as a metamethod. */
  nativeDepth: number;
}

export class Thread {
  /** The innermost call is the last. */
  readonly frames: Frame[] = [];
  status: 'suspended' | 'running' | 'normal' | 'dead' = 'suspended';
  /** The thread that continues when this one yields or ends. */
  resumer: Thread | null = null;
  /** The length of the chain of resumers. */
  depth = 0;

  /** @param body the function of a coroutine; null once it has started */
  constructor(public body: LuaFunction | null) {}

  get type(): 'thread' {
    return 'thread';
  }
}
