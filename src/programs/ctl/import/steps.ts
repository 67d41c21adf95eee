/**
 * `slotcache import` moves a whole Redis into the cluster by the steps of a dual write: check, start, copy, verify, and on
 * request the switch. The old server keeps its data. Each step is read from the cluster, so the command can be interrupted
 * and repeated. `slotcache dualwrite start` is the start alone, in either direction. For a managed cluster, see managed.ts.
 */
import { dualWriteUpdate } from '../../../platform/api';
import { CacheError, realTimers, realWorld } from '../../../base';
import type { DualWriteFactsReply } from '../../../nodes/config';
import {
  accessFinding,
  asRunning,
  givenServer,
  isInSync,
  isObstacle,
  isRefusal,
  leftToMirror,
  LOGIN_REFUSED,
  NO_MIRROR,
  replacesAccess,
  survey,
  tryAccess,
  wordsOfAdditions,
  type Additions,
  type GivenServer,
  type Plain,
  type Running,
} from '../../../operations';
import { findingText, type Finding } from '../../../nodes/mirror';
import { shellWord } from '../../../parts/documents';
import { refusalToSeal } from '../../../parts/external';
import type { DualWrite } from '../../../slots';
import { EXIT, Failure } from '../failure';
import { showVersion, valuesOf, type VerbContext, type VerbOptions } from '../verb';
import { refuseObstacles, showSurvey, surveyText } from './check';
import { endpointOf, readAdditions } from './given';
import { beginManaged, followManaged } from './managed';
import { startOwnMirror } from './own-mirror';
import { awaitCopy, stepsOf, verify } from './progress';
import { copySetup } from './setup';

/** A mirror that dies again and again is not replaced for ever. */
const MIRROR_STARTS_MAX = 3;
/** A new leader has not heard of the mirror yet, and a mirror that stands by needs a moment to take over. */
const MIRROR_MISSED_MS_MIN = 1500;

export async function importAll(context: VerbContext, words: readonly string[], options: VerbOptions): Promise<void> {
  const url = words[3];
  const additions = readAdditions(url, 'source', options);
  const found = await beginManaged(context, { from: url, ...additions }, options);
  const steps = new Steps(context, url, 'source', additions, options);
  if (found !== null && options.check === true) return showSurvey(context, found);
  if (found !== null) {
    if (options.withSettings === true) await copySetup(context, steps.given);
    return followManaged(context, found, options);
  }
  const { address } = steps.given;
  if (options.check === true) return steps.check();
  const before = await context.control.read('DUALWRITE SHOW');
  const findings = before.mode === 'off' ? await steps.examine() : [];
  await (before.mode === 'off' ? steps.start(words) : steps.resume(before));
  if (options.withSettings === true) await copySetup(context, steps.given);
  const keepMirror = (shown: Running): Promise<void> => steps.keepMirror(shown);
  await awaitCopy(context, keepMirror);
  await verify(context, keepMirror, { findings });
  const shared = stepsOf(context, keepMirror);
  const shown = await shared.watch(isInSync);
  if (options.switch !== true) return context.say(nextSteps(shown));
  const obstacle = await shared.switchTo('target-first', options.force === true);
  if (obstacle !== null)
    throw new Failure(
      EXIT.refused,
      `not switched: ${obstacle}\nThe import goes on; repeat the command when that is over.`,
    );
  await shared.stop(false);
  context.say(`This cluster answers now. ${address} keeps its data, and gets no more changes.`);
  const name = shown['master-name'] === undefined ? '' : ` --master-name ${shellWord(shown['master-name'])}`;
  context.say(
    `The way back, which replaces all keys there: 'slotcache dualwrite start --force --to ${shown.access ? '<its URL>' : shellWord(address)}${name}${shown.skipped ? ' --skip-unknown-keys' : ''}', ` +
      "then 'slotcache dualwrite verify' and 'slotcache dualwrite set-mode target-first'.",
  );
}

export async function startDualWrite(
  context: VerbContext,
  words: readonly string[],
  options: VerbOptions,
): Promise<void> {
  const { from, to } = valuesOf(options);
  const url = from ?? to ?? '';
  const external = from === undefined ? 'target' : 'source';
  const additions = readAdditions(url, external, options);
  const found = await beginManaged(context, { from, to, ...additions }, options);
  if (found !== null)
    return options.check === true ? showSurvey(context, found) : showVersion(context, await versionOf(context));
  const steps = new Steps(context, url, external, additions, options);
  if (options.check === true) return steps.check();
  const version = await steps.start(words).catch(async (error: Error) => {
    const shown = isRefusal(error, 'dual-write-running') ? await context.control.read('DUALWRITE SHOW') : null;
    // A repetition that has nothing to change or to repair stays an error.
    if (shown === null || shown.mode === 'off' || !(steps.hasNewWords || shown.problem === NO_MIRROR)) throw error;
    await steps.resume(shown);
    await stepsOf(context, (each) => steps.keepMirror(each)).watch(({ problem }) => problem !== NO_MIRROR);
    return versionOf(context);
  });
  showVersion(context, version);
}

async function versionOf(context: VerbContext): Promise<number> {
  return (await context.control.read('STATUS')).version;
}

function nextSteps({ feed, mode, source }: Running): string {
  const end = `slotcache import ${shellWord(source)} --switch`;
  const back = "'slotcache dualwrite set-mode source-first' is the way back";
  if (mode === 'target-first')
    return `This cluster answers, and its changes are copied to ${source}; ${back}. To end that: ${end}`;
  return (
    `The proxies use ${source}, and its changes are ${feed === 'none' ? 'NOT ' : ''}copied. Next, let all clients use the proxies. ` +
    `Then 'slotcache dualwrite set-mode target-first' tries this cluster, and ${back}. To switch and end the import: ${end}`
  );
}

class Steps {
  private mirrorStarts = 0;
  private mirrorSeenMs = performance.now();

  constructor(
    private readonly context: VerbContext,
    private readonly url: string,
    private readonly external: DualWrite['external'],
    private readonly additions: Additions,
    private readonly options: VerbOptions,
  ) {}

  /** @throws CacheError for a wrong URL */
  get given(): GivenServer {
    return givenServer(this.url, this.external, this.additions, valuesOf(this.options));
  }

  get hasNewWords(): boolean {
    return this.mayHaveSecret || this.options.feed !== undefined || this.options.skipUnknownKeys === true;
  }

  private get mayHaveSecret(): boolean {
    return /:\/|@/.test(this.url) || wordsOfAdditions(this.additions).length > 0;
  }

  async check(): Promise<void> {
    const { context } = this;
    const facts = await this.facts();
    const shown = await context.control.read('DUALWRITE SHOW');
    if (shown.mode !== 'off') throw runningAlready(shown);
    showSurvey(context, await this.survey(facts));
  }

  /** Refuses what cannot work, and sees to a mirror. */
  async examine(): Promise<Finding[]> {
    const { context, given } = this;
    const facts = await this.facts();
    const found = await this.survey(facts);
    const findings = facts.mirror === 'yes' ? found.map((finding) => leftToMirror(finding, given)) : found;
    refuseObstacles(context, findings);
    context.say(surveyText(findings));
    if (facts.mirror === 'no') await this.startMirror(facts);
    return findings;
  }

  async start(words: readonly string[]): Promise<Plain> {
    try {
      return await this.send([...words, ...wordsOfAdditions(this.additions)]);
    } catch (error) {
      // The mirror of an earlier import may have ended a moment ago.
      const facts = isRefusal(error, 'no-mirror') && this.mirrorStarts < MIRROR_STARTS_MAX ? await this.facts() : null;
      if (facts === null) throw this.withRemedy(error as Error);
      await this.startMirror(facts);
      return this.start(words);
    }
  }

  /** Goes on with the running dual write, and passes on what is new. */
  async resume(shown: Running): Promise<void> {
    const { additions, context, given, options, url } = this;
    if (asRunning(given, shown) === null) throw runningAlready(shown);
    const running = await stepsOf(context).watch(() => true);
    if (!this.hasNewWords) return;
    await this.send(
      (await this.hasWorkingAccess(asRunning(given, running) ?? given))
        ? [...dualWriteUpdate([url], options), ...wordsOfAdditions(additions)]
        : dualWriteUpdate([given.address], options),
    );
  }

  async keepMirror({ problem }: Running): Promise<void> {
    if (problem !== NO_MIRROR) this.mirrorSeenMs = performance.now();
    if (performance.now() - this.mirrorSeenMs < MIRROR_MISSED_MS_MIN || this.mirrorStarts >= MIRROR_STARTS_MAX) return;
    const facts = this.context.login === null ? null : await this.facts();
    if (facts?.mirror === 'no') await this.startMirror(facts);
  }

  private async survey(facts: DualWriteFactsReply): Promise<Finding[]> {
    const { context, given, options } = this;
    const findings = await survey(
      { world: realWorld(), endpoint: endpointOf(context, given), facts, control: context.control },
      given,
      options,
    );
    // The config servers would refuse it too, but only after a mirror has been started.
    const text = context.login === null ? null : refusalToSeal(given.access, context.login.password);
    if (text === null || findings.some(isObstacle)) return findings;
    throw new Failure(EXIT.refused, text);
  }

  /** The proxies serve clients with the stored access, so a new one must have been tried before it replaces that. */
  private async hasWorkingAccess(given: GivenServer): Promise<boolean> {
    if (!replacesAccess(given, this.url, (await this.facts())['needs-url'] !== 'no')) return false;
    try {
      await tryAccess(realTimers, endpointOf(this.context, given));
      return true;
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      const text = `${findingText(accessFinding(this.given, error))}\nThe dual write keeps its former password.`;
      if (given.access?.password && LOGIN_REFUSED.test(error.message)) throw new Failure(EXIT.refused, text);
      this.context.say(`${text} 'slotcache raw DUALWRITE UPDATE <url>' replaces it without a test.`);
      return false;
    }
  }

  /** The mirror does not know the options of cachectl. */
  private withRemedy(error: Error): Error {
    if (!isRefusal(error, 'server-inaccessible') || error.server !== this.given.address) return error;
    return new Failure(EXIT.refused, findingText(accessFinding(this.given, error)));
  }

  private async startMirror(facts: DualWriteFactsReply): Promise<void> {
    this.mirrorStarts++;
    await startOwnMirror(this.context, facts, this.options);
    this.mirrorSeenMs = performance.now();
  }

  private send(words: readonly string[]): Promise<Plain> {
    return this.context.control.send(words, 'with-id');
  }

  private facts(): Promise<DualWriteFactsReply> {
    return this.context.control.read('DUALWRITE FACTS');
  }
}

function runningAlready({ source, target }: Running): Failure {
  const text = `a dual write is running already, from ${source} to ${target}`;
  return new Failure(
    EXIT.refused,
    `${text}; 'slotcache dualwrite show' has its state, and 'slotcache dualwrite stop' ends it`,
  );
}
