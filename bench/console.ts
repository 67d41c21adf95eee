/**
 * How large is the console, how soon does its overview show a large fleet, and what does the open page cost the browser and
 * cache-admin?
 *
 * The admin and the browser are real. The agents are simulated in this process (fleet.ts).
 */
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { gzipSync } from 'node:zlib';
import type * as Playwright from 'playwright-core';
import type { HealthOverview } from '../src/platform/admin';
import { cpuSecondsOf } from '../src/platform/agent/metrics/system';
import { numberAfter, systemFile } from '../src/base/system/cgroup';
import { adminClient } from '../src/programs/ctl/platform/admin-caller';
import { until } from '../test/harness/until';
import { Fleet } from './fleet';
import { recordModel } from './fleet-model';
import { BenchError, run, scratchDirectory, ServerProcess } from './processes';
import { daemon } from './programs';
import { circumstances, figure, median, row, type Options, type Report } from './table';

const BROWSER_ARGS = ['--no-sandbox', '--disable-gpu', '--disable-background-networking'];
const READY_MS_MAX = 90_000;
const LIVE_EVERY_MS = 50;

/** Runs in the page. The timer fires after the frame that first has hosts and clusters is painted. */
const WATCH_PAINT = `window.painted = new Promise((resolve) => {
  const observer = new MutationObserver(() => {
    if (!document.querySelector('.host') || !document.querySelector('.blocks:first-child table a')) return;
    observer.disconnect();
    requestAnimationFrame(() => setTimeout(() => resolve(performance.now())));
  });
  observer.observe(document, { childList: true, subtree: true });
  setTimeout(() => resolve(null), 30000);
})`;
/** A browser without a window does not load the icon, so links count too. */
const LIST_FILES = `[
  ...performance.getEntriesByType('resource').map(({ name }) => name),
  ...Array.from(document.querySelectorAll('link'), ({ href }) => href),
].filter((url) => !url.includes('/api/'))`;
/** Runs in a thread of its own, because the simulated agents block this one. */
const WATCH_LIVE = `const { parentPort, workerData: { url, seconds } } = require('node:worker_threads');
(async () => {
  const ask = () => new Promise((resolve) => require('node:http').get(url, (answer) => answer.resume().on('end', resolve)));
  await ask();
  let longestMs = 0;
  for (const untilMs = performance.now() + 1000 * seconds; performance.now() < untilMs; ) {
    const startMs = performance.now();
    await ask();
    longestMs = Math.max(longestMs, performance.now() - startMs);
    await new Promise((resolve) => setTimeout(resolve, ${LIVE_EVERY_MS}));
  }
  parentPort.postMessage(longestMs);
})()`;

export async function benchConsole(options: Options): Promise<Report> {
  const [paints, openSeconds, closedSeconds] = options.quick ? [3, 20, 10] : [5, 60, 20];
  const executablePath = await run('which', ['chromium'], '').catch(() => {
    throw new BenchError('chromium: not found; install it (Debian package chromium)');
  });
  // Loaded like this, it is not bundled, and the other benches do not wait for it.
  const { chromium } = createRequire(import.meta.url)('playwright-core') as typeof Playwright;
  const model = await recordModel();
  const fleet = new Fleet(model);
  await fleet.seed(scratchDirectory());
  const program = daemon('cache-admin', '--port', '--dir', scratchDirectory());
  const admin = await ServerProcess.start(program);
  const url = `http://127.0.0.1:${admin.port}`;
  const call = adminClient({ url: new URL(url), token: model.token, ca: undefined, timeoutMs: READY_MS_MAX });
  let browser: Playwright.Browser | undefined;
  try {
    fleet.start(url);
    browser = await chromium.launch({ executablePath: executablePath.trim(), args: BROWSER_ARGS });
    await untilMeasured(() => call('GET /health'));

    const paintsMs: number[] = [];
    let page = await browser.newPage();
    while (paintsMs.length < paints) {
      await page.context().close();
      page = await openOverview(browser, url, model.token);
      const paintMs = await page.evaluate<number | null>('painted');
      if (paintMs === null) throw new BenchError('the overview does not show the fleet');
      paintsMs.push(paintMs);
    }
    const open = await watch(browser, admin, openSeconds);
    const files = new Set([`${url}/`, ...(await page.evaluate<string[]>(LIST_FILES))]);
    let gzipBytes = 0;
    for (const file of files) gzipBytes += gzipSync(await (await fetch(file)).arrayBuffer()).length;
    await page.goto('about:blank');
    const closed = await watch(browser, admin, closedSeconds);

    await untilMeasured(() => call('GET /health'));
    const firing = (await call('GET /alerts')).filter(({ state }) => state === 'firing');
    const scrapeBytes = [...fleet.scrapeBytes.values()].reduce((a, b) => a + b);
    return {
      name: 'console',
      title: `The console with ${fleet.clusters.length} clusters and ${figure(fleet.nodes.length)} nodes`,
      method: [
        `cache-admin is real and has its default settings. The agents of ${fleet.hosts.length} hosts are simulated: every 10 s they send ${figure(scrapeBytes / 1e6)} MB of metrics, which are those of a real cluster with changing values. There is an hour of history, and ${firing.length} alerts fire, most of them because simulated nodes refuse the admin's probe.`,
        `Chromium ${browser.version()} runs without a window and without a GPU, at 1280 × 720. First paint is the time from the navigation until the overview shows its hosts and clusters, with an empty cache.`,
        `CPU is measured for ${openSeconds} s with the overview open, and for ${closedSeconds} s with an empty page. A stall is the time of an answer to \`GET /live\`, which is sent every ${LIVE_EVERY_MS} ms.`,
        ...(await circumstances([program], options)),
      ],
      columns: ['case', 'result', 'must', 'aim', ''],
      rows: [
        row(`the whole app: ${files.size} files, gzip, kB`, gzipBytes / 1000, { must: 150, aim: 100 }),
        row(`overview: first paint, median of ${paints}, ms`, median(paintsMs), { must: 1000, aim: 400 }),
        row('… slowest, ms', Math.max(...paintsMs), null),
        row('overview: updates, all processes of the browser, % of a core', open.browserPercent, { must: 5, aim: 2 }),
        row('… only the renderer', open.rendererPercent, null),
        row('… all processes with an empty page', closed.browserPercent, null),
        ...Object.entries({ without: closed, with: open }).flatMap(([word, cost]) => [
          row(`cache-admin ${word} the page: % of a core`, cost.adminPercent, null),
          row('… resident memory, MB', cost.adminBytes / 1e6, null),
          row('… longest stall, ms', cost.stallMs, null),
        ]),
      ],
    };
  } finally {
    fleet.stop();
    await browser?.close();
    await admin.stop();
  }
}

/** Rates need two scrapes. */
async function untilMeasured(health: () => Promise<HealthOverview>): Promise<void> {
  await until(
    'the admin has all metrics',
    async () => (await health()).clusters.every(({ now }) => now.requests !== undefined),
    READY_MS_MAX,
  );
}

/** In a new context, which has an empty cache. */
async function openOverview(browser: Playwright.Browser, url: string, token: string): Promise<Playwright.Page> {
  const localStorage = [{ name: 'slotcache / token', value: token }];
  const page = await browser.newPage({ storageState: { cookies: [], origins: [{ origin: url, localStorage }] } });
  await page.addInitScript(WATCH_PAINT);
  // A new context starts processes, which is part of starting a browser.
  await sleep(2000);
  await page.goto(`${url}/#/overview`);
  return page;
}

async function watch(browser: Playwright.Browser, admin: ServerProcess, seconds: number) {
  // What follows the loading of a page is not an update.
  await sleep(3000);
  const { processInfo } = await (await browser.newBrowserCDPSession()).send('SystemInfo.getProcessInfo');
  const all = familyOf(processInfo.find(({ type }) => type === 'browser')!.id);
  const renderers = processInfo.filter(({ type }) => type === 'renderer').map(({ id }) => id);
  const [startMs, adminBefore] = [performance.now(), admin.cpuMicros()];
  const before = new Map(all.map((pid) => [pid, cpuSecondsOf(pid)]));
  const workerData = { url: `http://127.0.0.1:${admin.port}/live`, seconds };
  const [stallMs] = (await once(new Worker(WATCH_LIVE, { eval: true, workerData }), 'message')) as [number];
  const percentOf = (cpuSeconds: number): number => (100_000 * cpuSeconds) / (performance.now() - startMs);
  // A process that has ended reads as 0.
  const usedBy = (pids: readonly number[]): number =>
    pids.reduce((sum, pid) => sum + Math.max(0, cpuSecondsOf(pid) - (before.get(pid) ?? 0)), 0);
  return {
    browserPercent: percentOf(usedBy(familyOf(all[0]))),
    rendererPercent: percentOf(usedBy(renderers)),
    adminPercent: percentOf((admin.cpuMicros() - adminBefore) / 1e6),
    adminBytes: admin.residentBytes(),
    stallMs,
  };
}

/** A process, and then all its descendants. */
function familyOf(root: number): number[] {
  const pids = readdirSync('/proc').map(Number).filter(Number.isInteger);
  const parents = pids.map((pid) => numberAfter('PPid', systemFile(`/proc/${pid}/status`)));
  const family = [root];
  for (const parent of family) family.push(...pids.filter((_, i) => parents[i] === parent));
  return family;
}
