/**
 * Members of DataNode under their earlier names. They still work; use the new ones.
 */
import { EventEmitter } from 'eventemitter3';
import type { Output } from '../../base';
import type { ControlPlaneClient } from './control/control-plane-client';
import type { DataNode, DataNodeEvents } from './data-node';
import type { Shutdown } from './persistence/shutdown';

export abstract class DeprecatedDataNode extends EventEmitter<DataNodeEvents> {
  abstract readonly controlPlane: ControlPlaneClient | null;
  abstract readonly gracefulShutdown: Shutdown;
  abstract readonly serverSockets: DataNode['serverSockets'];
  abstract readonly discardedReplies: Output;
  abstract get isKeyspaceFrozen(): boolean;
  abstract get areWritesPaused(): boolean;
  abstract setWritePause(owner: object, isPaused: boolean): void;

  /** @deprecated Use `controlPlane`. */
  get allegiance(): ControlPlaneClient | null {
    return this.controlPlane;
  }

  /** @deprecated Use `gracefulShutdown`. */
  get leaving(): Shutdown {
    return this.gracefulShutdown;
  }

  /** @deprecated Use `serverSockets`. */
  get doorway(): DataNode['serverSockets'] {
    return this.serverSockets;
  }

  /** @deprecated Use `discardedReplies`. */
  get nowhere(): Output {
    return this.discardedReplies;
  }

  /** @deprecated Use `isKeyspaceFrozen`. */
  get standsStill(): boolean {
    return this.isKeyspaceFrozen;
  }

  /** @deprecated Use `areWritesPaused`. */
  get areWritesHeld(): boolean {
    return this.areWritesPaused;
  }

  /** @deprecated Use `setWritePause`. */
  holdWrites(owner: object, isPaused: boolean): void {
    this.setWritePause(owner, isPaused);
  }
}
