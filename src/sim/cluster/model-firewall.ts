/**
 * ModelFirewall: a data node as the config servers reach it. While the firewall rejects them, they find that the
 * address refuses connections, although the process runs, renews its lease and serves the proxies.
 */
import type { SimulatedMachine } from '../simulated-machine';
import type { SimulatedSocket, SocketHost } from '../simulated-tcp';
import type { ModelServer } from './model-server';

export class ModelFirewall implements SocketHost {
  readonly machine: SimulatedMachine;
  private sockets: SimulatedSocket[] = [];
  private rejectsUntilMs = -Infinity;

  constructor(private readonly server: ModelServer) {
    this.machine = server.machine;
  }

  get isPowered(): boolean {
    return this.server.isPowered;
  }

  get isRejecting(): boolean {
    return this.machine.time.nowMs < this.rejectsUntilMs;
  }

  get accept(): SocketHost['accept'] {
    const { accept } = this.server;
    if (accept === null || this.isRejecting) return null;
    return (socket) => {
      this.sockets = [...this.sockets.filter(({ isClosed }) => !isClosed), socket];
      return accept(socket);
    };
  }

  /** Resets the open connections, and refuses new ones for this time. */
  reject(durationMs: number): void {
    this.rejectsUntilMs = this.machine.time.nowMs + durationMs;
    for (const socket of this.sockets.splice(0)) socket.close();
  }
}
