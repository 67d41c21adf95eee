/**
 * Chromium on the console, through a reverse proxy that serves it under a sub-path.
 *
 * With SCREENSHOTS=<directory>, each inspected screen is saved there: light, dark, and on a phone. A small
 * BROWSER_TIMEOUT_MS lets a test that is being written fail sooner.
 */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, request, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import type { AxeResults } from 'axe-core';
import { chromium, type Browser, type Locator, type Page } from 'playwright-core';
import { expect, onTestFinished } from 'vitest';
import type { Child } from '../../harness/child';

export const CHROMIUM = spawnSync('which', ['chromium'], { encoding: 'utf8' }).stdout?.trim() ?? '';

const PREFIX = '/ops/cache';
const DESKTOP = { width: 1280, height: 800 };
const PHONE = { width: 390, height: 800 };

export class Visitor {
  /** Exceptions, violations of the policy, message boxes, and requests that leave the sub-path. */
  readonly faults: string[] = [];

  private constructor(
    private readonly browser: Browser,
    private readonly proxy: Server,
    readonly page: Page,
    readonly url: string,
  ) {
    page.setDefaultTimeout(Number(process.env['BROWSER_TIMEOUT_MS'] ?? 90_000));
    page.on('pageerror', (error) => this.faults.push(String(error.stack)));
    page.on('dialog', (dialog) => void (this.faults.push(`message box: ${dialog.message()}`), dialog.dismiss()));
    page.on('request', (each) => each.url().startsWith(url) || this.faults.push(`request: ${each.url()}`));
    page.on('console', (message) => {
      // The browser also logs each refusal of the API.
      if (message.type() === 'error' && !message.text().startsWith('Failed to load resource'))
        this.faults.push(message.text());
    });
  }

  static async open(adminUrl: string): Promise<Visitor> {
    const proxy = createServer(({ headers, method, url = '' }, response) => {
      const forwarded = request(adminUrl + url.slice(PREFIX.length), { headers, method }, (answer) => {
        // The page may have given up its request meanwhile, and `pipeline` throws if its destination is closed.
        if (response.destroyed) answer.destroy();
        else pipeline(answer, response.writeHead(answer.statusCode!, answer.headers), () => undefined);
      });
      forwarded.on('error', () =>
        response.headersSent ? response.destroy() : response.writeHead(502).end('Bad Gateway'),
      );
      response.req.pipe(forwarded);
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    const browser = await chromium.launch({ executablePath: CHROMIUM, args: ['--no-sandbox', '--disable-gpu'] });
    const page = await browser.newPage({ viewport: DESKTOP });
    const visitor = new Visitor(
      browser,
      proxy,
      page,
      `http://127.0.0.1:${(proxy.address() as AddressInfo).port}${PREFIX}/`,
    );
    await page.goto(visitor.url);
    // Unlike a script element, this is not subject to the policy of the page.
    await page.evaluate(readFileSync('node_modules/axe-core/axe.min.js', 'utf8'));
    return visitor;
  }

  async close(): Promise<void> {
    await this.browser.close();
    this.proxy.close().closeAllConnections();
  }

  /** Never loads the page again. */
  async go(address: string): Promise<void> {
    await this.page.goto(`${this.url}#/${address}`);
  }

  /** The open dialog, or else the screen. A dialog may open or close while an action waits. */
  private get scope(): Locator {
    return this.page.locator('dialog[open], body:not(:has(dialog[open])) main');
  }

  async press(name: string | RegExp): Promise<void> {
    await this.scope.getByRole('button', { name, exact: true }).first().click();
  }

  async fill(values: Readonly<Record<string, string>>): Promise<void> {
    for (const [label, value] of Object.entries(values)) {
      const input = this.scope.getByLabel(new RegExp(`^${label}`)).first();
      await ((await input.evaluate((element) => element.tagName)) === 'SELECT'
        ? input.selectOption(value)
        : input.fill(value));
    }
  }

  async sees(text: string | RegExp): Promise<void> {
    const found = this.page.getByText(text).filter({ visible: true }).first();
    await found.waitFor().catch(async (cause: Error) => {
      throw new Error(`${text} is not shown, but:\n${await this.scope.innerText()}`, { cause });
    });
  }

  /** Clicks a button that saves a file, and returns its text. */
  async download(name: string): Promise<string> {
    const [download] = await Promise.all([this.page.waitForEvent('download'), this.press(name)]);
    return readFileSync(await download.path(), 'utf8');
  }

  /** Checks the screen with axe in both schemes, and that it fits 1,280 and 390 pixels. */
  async inspect(name: string): Promise<void> {
    const { page } = this;
    await page.locator('body:has(h1):not(:has(.loading))').waitFor();
    for (const colorScheme of ['dark', 'light'] as const) {
      await page.emulateMedia({ colorScheme });
      await this.save(`${name}-${colorScheme}`);
      const { incomplete, passes, violations } = await page.evaluate<AxeResults>(
        `axe.run({ resultTypes: ['violations'], rules: { 'target-size': { enabled: true } } })`,
      );
      expect(
        passes.map(({ id }) => id),
        JSON.stringify(incomplete),
      ).toContain('color-contrast');
      expect
        .soft(
          violations.map(
            ({ id, nodes }) => `${name}, ${colorScheme}, ${id}: ${nodes[0].html} ${nodes[0].failureSummary}`,
          ),
        )
        .toEqual([]);
    }
    expect.soft(await this.tooWide('html, dialog, .scrolling'), `${name} on a desktop`).toEqual([]);
    await page.setViewportSize(PHONE);
    expect.soft(await this.tooWide('html, dialog'), `${name} on a phone`).toEqual([]);
    await this.save(`${name}-phone`);
    await page.setViewportSize(DESKTOP);
    expect.soft(await page.locator('body').innerText(), name).not.toMatch(/\bundefined\b|\bNaN\b|\[object |Infinity/);
  }

  private tooWide(selector: string): Promise<string[]> {
    return this.page.evaluate(
      `[...document.querySelectorAll('${selector}')].filter((each) => each.scrollWidth > each.clientWidth + 1).map((each) => each.ariaLabel ?? each.tagName)`,
    );
  }

  private async save(name: string): Promise<void> {
    const directory = process.env['SCREENSHOTS'];
    const fullPage = (await this.page.locator('dialog[open]').count()) === 0;
    if (directory) await this.page.screenshot({ path: join(directory, `${name}.png`), fullPage });
  }
}

/** Opens the link that the console of a single cluster prints, until the test ends. */
export async function visit(printer: Child): Promise<Visitor> {
  await printer.says(/#token=\w+\n/);
  const { hash, origin } = new URL(/http:\S+/.exec(printer.stdout)![0]);
  const visitor = await Visitor.open(origin);
  onTestFinished(() => visitor.close());
  // Such a request would be one that only the admin answers.
  visitor.page.on('response', (each) => [404, 500].includes(each.status()) && visitor.faults.push(each.url()));
  await visitor.sees('Open the link');
  await visitor.page.goto(visitor.url + hash);
  await visitor.sees('requests per second');
  expect(visitor.page.url()).not.toContain('token');
  return visitor;
}
