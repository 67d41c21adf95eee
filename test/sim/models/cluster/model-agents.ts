/**
 * ModelAgents: the agents on the hosts of the data nodes. They attest to all config servers that a process has ended
 * (failover/attestation.ts): at once, late, or twice.
 *
 * They also inject faults of their own, with wrong attestations. The checks are not told of a wrong attestation about
 * a healthy server, because it must have no effect.
 */
import type { Random } from '../../../../src/base';
import type { ClusterActors, ClusterNemesis } from './cluster-nemesis';
import type { ModelServer } from './model-server';

export const ATTESTATION_FAULTS = [
  'attest-killed',
  'attest-earlier-run',
  'attest-healthy',
  'attest-paused',
  'attest-rejecting',
] as const;

const FAULT_PAUSE_MS_MAX = 1200;

export class ModelAgents {
  private readonly endedRunIds: string[] = [];
  private isOver = false;

  constructor(
    private readonly actors: ClusterActors,
    private readonly nemesis: ClusterNemesis,
    private readonly random: Random,
  ) {}

  start(): void {
    this.nemesis.onProcessEnded = (server, runId) => this.attestTruly(server, runId);
    this.injectLater();
  }

  /** No new faults follow. Late attestations still arrive. */
  end(): void {
    this.isOver = true;
  }

  private injectLater(): void {
    this.actors.network.time.after(this.random.below(FAULT_PAUSE_MS_MAX), () => {
      if (this.isOver) return;
      this.inject(ATTESTATION_FAULTS[this.random.below(ATTESTATION_FAULTS.length)], this.nemesis.anyServer());
      this.injectLater();
    });
  }

  private inject(fault: (typeof ATTESTATION_FAULTS)[number], server: ModelServer): void {
    const { nemesis, random, endedRunIds } = this;
    if (server.runId === '') return;
    this.actors.checks.probes.saw(fault);
    switch (fault) {
      case 'attest-killed':
        return nemesis.inject('kill-server', server);
      case 'attest-earlier-run':
        if (endedRunIds.length > 0) this.send(server, endedRunIds[random.below(endedRunIds.length)], 0);
        return;
      case 'attest-healthy':
        return this.attestWrongly(server);
      case 'attest-paused':
        nemesis.inject('pause-server', server);
        this.attestWrongly(server);
        // The failover then begins while the master still has its lease.
        if (random.below(2) === 0) nemesis.inject('forced', server);
        return;
      case 'attest-rejecting':
        return this.rejectAndAttest(server);
    }
  }

  /** The worst case: all that the config servers observe confirms a wrong attestation. */
  private rejectAndAttest(server: ModelServer): void {
    const { checks, network } = this.actors;
    const durationMs = 100 + this.random.below(2000);
    checks.noteRejection(server, network.time.nowMs + durationMs);
    server.firewall.reject(durationMs);
    this.attestWrongly(server);
    const also = ([null, 'cut-proxy', 'cut-proxy', 'pause-server'] as const)[this.random.below(4)];
    if (also !== null) this.nemesis.inject(also, server);
  }

  private attestWrongly(server: ModelServer): void {
    if (server.firewall.isRejecting) this.actors.checks.misjudgedRunIds.add(server.runId);
    this.send(server, server.runId, 0);
  }

  private attestTruly(server: ModelServer, runId: string): void {
    const { random } = this;
    const { probes } = this.actors.checks;
    this.endedRunIds.push(runId);
    const isLate = random.below(4) === 0;
    if (isLate) probes.saw('late attestation');
    this.send(server, runId, random.below(isLate ? 3000 : 10));
    if (random.below(4) > 0) return;
    probes.saw('repeated attestation');
    this.send(server, runId, random.below(1000));
  }

  private send({ machine }: ModelServer, runId: string, delayMs: number): void {
    const { network, configs } = this.actors;
    network.time.after(delayMs, () => {
      for (const config of configs)
        network.send(machine, config.machine, () => config.plane?.parts.monitor.attested?.(runId));
    });
  }
}
