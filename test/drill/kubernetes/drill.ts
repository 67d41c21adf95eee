/**
 * The drill `kubernetes`: the image and the chart in a real Kubernetes. The scenarios share one sandbox, which starts
 * with the first of them. Whoever works on the chart can keep a sandbox and use it from other terminals.
 */
import { type Report, skipped } from '../../harness/report';
import { LIFETIME_HOURS_MAX } from './sandbox/namespaces';
import { Sandbox, whyNoSandbox } from './sandbox/sandbox';

export interface SandboxChoice {
  /** The number of a sandbox that is kept, or null for a new one. */
  readonly pid: number | null;
  /** Whether a sandbox that is kept gets a new image. */
  readonly loadsImage: boolean;
}

export class KubernetesDrill {
  private sandbox: Promise<Sandbox> | null = null;

  constructor(
    private readonly checkout: string,
    private readonly choice: SandboxChoice,
  ) {}

  async play(scenario: string, checksTimes: boolean): Promise<Report> {
    const obstacle = whyNoSandbox();
    if (obstacle !== null) return skipped(obstacle);
    this.sandbox ??= this.open();
    return (await this.sandbox).play(scenario, { checksTimes });
  }

  /** Runs a line of the shell in the sandbox. Resolves with whether it succeeds. */
  async shell(line: string): Promise<boolean> {
    const obstacle = whyNoSandbox();
    if (obstacle !== null) throw new Error(obstacle);
    this.sandbox ??= this.open();
    const { namespaces } = await this.sandbox;
    if (this.choice.pid === null)
      console.error(`Until this command ends, for at most ${LIFETIME_HOURS_MAX} hours: --sandbox ${namespaces.pid}`);
    return namespaces.runAttached(['bash', '-c', line]);
  }

  async close(): Promise<void> {
    const sandbox = await this.sandbox?.catch(() => null);
    await sandbox?.namespaces.close();
  }

  private async open(): Promise<Sandbox> {
    if (this.choice.pid === null) return Sandbox.start(this.checkout);
    const sandbox = await Sandbox.borrow(this.checkout, this.choice.pid);
    if (this.choice.loadsImage) await sandbox.loadImage();
    return sandbox;
  }
}
