/**
 * ZoneClient: a client inside a zone, so that it is cut off together with the zone. It writes to one server or
 * proxy there each millisecond, and reports the acknowledgements at the end.
 */
import type { Node } from '../../harness/node';
import type { Zone } from '../../harness/zones';
import { Prober, type ProbeResult } from './prober';
import { machineOffsetMs, ZoneProcess, type ZoneWork } from './zone-process';

export const ZONE_CLIENT = 'zone-client';

/** The printed result. Its times are those of the machine's clock. */
interface Printed {
  readonly acknowledged: ProbeResult['acknowledged'];
  readonly errors: readonly (readonly [string, number])[];
  readonly unknown: number;
}

/** The work of the process. Its arguments are host, port, and a prefix for its keys. */
export const workAsClient: ZoneWork = async ([host, port, name]) => {
  const prober = new Prober({ host, port: Number(port) }, name);
  return async (): Promise<Printed> => {
    const { acknowledged, errors, unknown } = await prober.end();
    return { acknowledged: shifted(acknowledged, machineOffsetMs()), errors: [...errors], unknown };
  };
};

export class ZoneClient {
  private constructor(private readonly process: ZoneProcess) {}

  /** Starts a client in the zone of a server or proxy, which it writes to. */
  static async start({ zone, port }: Node<Zone>, name: string): Promise<ZoneClient> {
    return new ZoneClient(await ZoneProcess.start(zone, ZONE_CLIENT, [zone.host, String(port), name]));
  }

  /** Ends the client. Resolves with its results, with times converted to this process' clock. */
  async end(): Promise<ProbeResult> {
    const { acknowledged, errors, unknown } = (await this.process.end()) as Printed;
    return { acknowledged: shifted(acknowledged, -machineOffsetMs()), errors: new Map(errors), unknown };
  }
}

function shifted(acknowledged: ProbeResult['acknowledged'], byMs: number): ProbeResult['acknowledged'] {
  return acknowledged.map(({ key, sentMs, ackedMs }) => ({ key, sentMs: sentMs + byMs, ackedMs: ackedMs + byMs }));
}
