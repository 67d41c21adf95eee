/**
 * Members of ProxyNode under their earlier names. They still work; use the new ones.
 */
import { EventEmitter } from 'eventemitter3';
import type { ControlPlaneClient } from './control-plane-client';
import type { ParkedSessions } from './clients/parked-sessions';
import type { ProxyNode, ProxyNodeEvents } from './proxy-node';

export abstract class DeprecatedProxyNode extends EventEmitter<ProxyNodeEvents> {
  abstract readonly controlPlane: ControlPlaneClient | null;
  abstract readonly parkedSessions: ParkedSessions;
  abstract readonly serverSockets: ProxyNode['serverSockets'];
  abstract leaseChanged(): void;
  abstract resumeParked(): void;

  /** @deprecated Use `controlPlane`. */
  get allegiance(): ControlPlaneClient | null {
    return this.controlPlane;
  }

  /** @deprecated Use `parkedSessions`. */
  get holding(): ParkedSessions {
    return this.parkedSessions;
  }

  /** @deprecated Use `serverSockets`. */
  get doorway(): ProxyNode['serverSockets'] {
    return this.serverSockets;
  }

  /** @deprecated Use `leaseChanged`. */
  leaseWeighed(): void {
    this.leaseChanged();
  }

  /** @deprecated Use `resumeParked`. */
  goOn(): void {
    this.resumeParked();
  }
}
