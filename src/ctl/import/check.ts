/**
 * Makes the survey of a move (mirror/survey) from the machine of cachectl, and shows it.
 */
import { CacheError, realTimers, realWorld, within } from '../../base';
import type { DualWriteFactsReply, ProxyListRow } from '../../config';
import type { Endpoint } from '../../external';
import { parseInfo } from '../../metrics';
import { findingOf, findingText, surveyFeed, surveyMove, type Finding, type PlannedMove } from '../../mirror';
import { ClusterView, GROUP_NONE } from '../../slots';
import { EXIT, Failure } from '../failure';
import { aligned } from '../present';
import type { VerbContext, VerbOptions } from '../verb';
import { endpointOf, passwordVariableOf, type GivenServer } from './given';

/** How long types are sampled: briefly before a copy, which meets every key anyway, and longer for `--check`. */
const SAMPLE_MS = 300;
const CHECK_SAMPLE_MS = 10_000;
const ANSWER_MS_MAX = 5000;
export const LOGIN_REFUSED = /NOAUTH|WRONGPASS|\bAUTH\b|password/;

export async function survey(
  context: VerbContext,
  given: GivenServer,
  facts: DualWriteFactsReply,
  options: VerbOptions,
): Promise<Finding[]> {
  const view = ClusterView.parse(await context.ask(['VIEW', 'GET'], 'always'));
  const proxies = (await context.ask(['PROXY', 'LIST'], 'always')) as readonly ProxyListRow[];
  if (view.slotsOf(GROUP_NONE).length > 0)
    throw new Failure(EXIT.refused, "some slots have no group; assign them with 'cachectl slots spread'");
  const world = realWorld();
  const endpoint = endpointOf(context, given);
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
    };
    return [...(await surveyMove(world, endpoint, plan)), await surveyFeed(world, endpoint, plan, given.feed)];
  } catch (error) {
    if (!(error instanceof CacheError)) throw error;
    return [accessFinding(given, error)];
  }
}

/** Rejects unless all masters accept the login, and let that user read. */
export async function tryAccess(endpoint: Endpoint): Promise<void> {
  for (const address of (await endpoint.discover()).masters) {
    const client = await endpoint.connect(address);
    await within(realTimers, ANSWER_MS_MAX, 'the server', client.command('SCAN', 0)).finally(() => client.close());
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

/** A mirror that runs already may have a route or settings that cachectl lacks. Its own check then decides. */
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

export function surveyText(findings: readonly Finding[]): string {
  return aligned(
    findings.flatMap(({ level, remedy, subject, text }) => [
      [level, subject, text],
      ...(remedy === undefined ? [] : [['', '', `-> ${remedy}`]]),
    ]),
  );
}

/** The result of `--check`. */
export function showSurvey(context: VerbContext, findings: readonly Finding[]): void {
  const isPossible = !findings.some(isObstacle);
  context.show({ possible: isPossible, findings }, surveyText(findings));
  if (!isPossible) throw new Failure(EXIT.refused, 'the move cannot begin until the obstacles are removed');
  context.say('Nothing is in the way, and nothing was changed. To begin, repeat the command without --check.');
}

/** The obstacles come first, because a script may show only the first line of an error. */
export function refuseObstacles(context: VerbContext, findings: readonly Finding[]): void {
  if (!findings.some(isObstacle)) return;
  if (context.isJson) context.show({ possible: false, findings }, '');
  const rest = surveyText(findings.filter((finding) => !isObstacle(finding)));
  const lines = [
    ...findings.filter(isObstacle).map(findingText),
    `Nothing was changed.${rest && ` The check also found:\n${rest}`}`,
  ];
  throw new Failure(EXIT.refused, lines.join('\n'));
}

function isObstacle({ level }: Finding): boolean {
  return level === 'obstacle';
}
