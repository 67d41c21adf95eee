/**
 * What the chapters of production.test.ts share: six hosts, a browser that is logged in, and the cluster `shop` with TLS and a writer.
 */
import { expect } from 'vitest';
import { Application, expectKeys, trust } from '../application';
import { Visitor } from '../browser';
import { Testbed } from '../testbed';
import { AddressHook } from './address-hook';

export class Stage {
  testbed!: Testbed;
  visitor!: Visitor;
  application!: Application;
  readonly addressHook = new AddressHook();

  async start(): Promise<void> {
    const addressArgs = ['--address-hook', await this.addressHook.listen(), '--balancer-idle-seconds', '1'];
    this.testbed = await Testbed.start({ adminArgs: ['--scrape-interval-ms', '2000', ...addressArgs] });
    await Promise.all([this.openConsole(), this.createShop()]);
  }

  async stop(): Promise<void> {
    await this.visitor?.close();
    await this.application?.stop();
    await this.testbed?.stop();
  }

  /** The first URL for applications. */
  async url(cluster = 'shop'): Promise<string> {
    return (await this.testbed.call('GET /clusters/{cluster}/urls', { cluster }))[0];
  }

  async logIn(name = 'admin', password: string = this.testbed.password): Promise<void> {
    await this.visitor.fill({ Name: name, Password: password });
    await this.visitor.press('Log in');
    await this.visitor.page.getByRole('link', { name: 'Hosts' }).first().waitFor();
  }

  /** Gives the writer another URL, as a deployment of the application would. It goes on with the next key. */
  async redeploy(url?: string): Promise<void> {
    await this.application.stop();
    expect(this.application.errors).toEqual([]);
    this.application = new Application(url ?? (await this.url()), this.application.written);
  }

  /** The writer still advances, has seen no error reply, and finds all that was acknowledged. */
  async expectNothingLost(): Promise<void> {
    const { written } = this.application;
    await expect.poll(() => this.application.written).toBeGreaterThan(written);
    expect(this.application.errors.splice(0)).toEqual([]);
    await expectKeys(await this.url(), this.application.written);
  }

  private async openConsole(): Promise<void> {
    this.visitor = await Visitor.open(this.testbed.url);
    await this.logIn();
  }

  private async createShop(): Promise<void> {
    await this.testbed.cachectl('clusters create shop --maxmemory 64mb --tls yes --yes');
    await trust(this.testbed, 'shop');
    // Twenty processes and a browser share this machine. Only the tests may cause a failover.
    await this.testbed.cachectl('--cluster shop settings set down-after-ms 5000');
    this.application = new Application(await this.url());
  }
}
