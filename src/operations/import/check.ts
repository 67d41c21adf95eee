/**
 * Makes the survey of a move (mirror/survey) from the machine of cachectl or cache-admin, before a mirror runs.
 */
import { CacheError, within, type Timers, type World } from '../../base';
import type { DualWriteFactsReply } from '../../nodes/config';
import type { Endpoint } from '../../parts/external';
import { parseInfo } from '../../parts/metrics';
import { findingOf, surveyFeed, surveyMove, type Finding, type PlannedMove } from '../../nodes/mirror';
import { GROUP_NONE } from '../../slots';
import type { ConfigClient } from '../control/client';
import { passwordVariableOf, type GivenServer } from './given';

/** How long types are sampled: briefly before a copy, which meets every key anyway, and longer for `--check`. */
const SAMPLE_MS = 300;
const CHECK_SAMPLE_MS = 10_000;
const ANSWER_MS_MAX = 5000;
export const LOGIN_REFUSED = /NOAUTH|WRONGPASS|\bAUTH\b|password/;

export interface SurveyContext {
  readonly world: World;
  readonly endpoint: Endpoint;
  readonly facts: DualWriteFactsReply;
  readonly control: ConfigClient;
}

export async function survey(
  { control, endpoint, facts, world }: SurveyContext,
  given: GivenServer,
  options: { check?: unknown; force?: unknown; skipUnknownKeys?: unknown },
): Promise<Finding[]> {
  const view = await control.view();
  const proxies = await control.read('PROXY LIST');
  if (view.slotsOf(GROUP_NONE).length > 0) {
    const remedy = "assign them with 'slotcache slots spread'";
    return [findingOf('slots', { level: 'obstacle', text: 'some slots have no group', remedy })];
  }
  try {
    const plan: PlannedMove = {
      address: given.address,
      external: given.external,
      isForced: options.force === true,
      skipsUnknownKeys: options.skipUnknownKeys === true,
      topology: await endpoint.discover(),
      view,
      proxyRunIds: proxies.map((proxy) => proxy['run-id']),
      masters: facts.masters.map((master) => ({ ...master, info: parseInfo(master.info) })),
      sampleMs: options.check === true ? CHECK_SAMPLE_MS : SAMPLE_MS,
      estimatesCompression: options.check === true,
    };
    return [...(await surveyMove(world, endpoint, plan)), await surveyFeed(world, endpoint, plan, given.feed)];
  } catch (error) {
    if (!(error instanceof CacheError)) throw error;
    return [accessFinding(given, error)];
  }
}

/** Rejects unless all masters accept the login, and let that user read. */
export async function tryAccess(timers: Timers, endpoint: Endpoint): Promise<void> {
  for (const address of (await endpoint.discover()).masters) {
    const client = await endpoint.connect(address);
    await within(timers, ANSWER_MS_MAX, 'the server', client.command('SCAN', 0)).finally(() => client.close());
  }
}

export function accessFinding({ access, external }: GivenServer, { message }: Error): Finding {
  const [name, authority] = access
    ? ['--source-name', '--source-ca']
    : ['tls-dualwrite-name', 'tls-dualwrite-ca-cert-file'];
  const remedies: [RegExp, string][] = [
    [
      LOGIN_REFUSED,
      `give user and password as redis://user:password@host:port, or the password in ${passwordVariableOf(external)} or --source-password-file (that of a Sentinel: --sentinel-password-file)`,
    ],
    [/certificate is for/, `use the host name of its certificate, or give that with ${name}`],
    [
      /alert.*(certificate|unknown ca)/,
      'it wants a certificate: --cert and --key here, and tls-client-cert-file at the proxies',
    ],
    [/certificate has expired/, 'have it renewed'],
    [/certificate/, `give its authority with ${authority}`],
    [/NOPERM|unknown command/, 'permit that command; the user needs all keys, channels and commands (~* &* +@all)'],
    [/connect|closed|in time|ECONNRESET/i, 'check the address, and whether it takes TLS (rediss://) or not (redis://)'],
  ];
  const remedy = remedies.find(([pattern]) => pattern.test(message))?.[1];
  return findingOf('access', { level: 'obstacle', text: message, ...(remedy && { remedy }) });
}

/** A mirror that runs already may have a route or settings that this machine lacks. Its own check then decides. */
export function leftToMirror(finding: Finding, { access }: GivenServer): Finding {
  const { level, subject, text } = finding;
  const mayDiffer =
    access === null
      ? subject === 'access' || text.includes('NOPERM')
      : subject === 'access' && !LOGIN_REFUSED.test(text);
  return level === 'obstacle' && mayDiffer
    ? { ...finding, level: 'unknown', text: `${text}, so the mirror tries it` }
    : finding;
}

export function isObstacle({ level }: Finding): boolean {
  return level === 'obstacle';
}
