/**
 * Changes: says what a verb of cachectl would do, and runs it for the console.
 *
 * A new shape may take hours, so it goes on after its request was answered. Its progress is in the config servers, and the
 * next shape ends it, as Ctrl-C would.
 */
import { decodeUtf8, realTimers, sleep } from '../../../base';
import { CLUSTER_SETTINGS } from '../../../nodes/config';
import { Problem } from '../../../operations';
import { memberProblem, riskOf } from '../../../parts/views';
import type { RunningChange, WantedChange } from '../../../platform/admin';
import { CONTROL_WORDS } from '../../../platform/api';
import { TABLES } from '../daemon-settings';
import { failureOf } from '../failure';
import { chosen, daemonSettingOf, requireRoom, SETTING_VERBS } from '../setting-verbs';
import { SHAPE_VERB } from '../shape/verb';
import type { VerbContext, VerbOptions } from '../verb';

/** Most refusals come within this time, and are then shown in the dialog. */
const SHAPE_ANSWER_MS = 1000;

type Preview = (context: VerbContext, options: VerbOptions) => Promise<void>;

const PREVIEWS: Readonly<Record<WantedChange['verb'], Preview>> = {
  shape: (context, options) => SHAPE_VERB.steps!(context, [], { ...options, dryRun: true }),

  async 'groups switch'({ args: [group], control, say }, { to }) {
    const members = (await control.read('NODE LIST')).filter((row) => String(row.group) === group);
    const master = members.find(({ role }) => role === 'master');
    const fit = members.filter((row) => row !== master && memberProblem(row) === null && (to ?? row.id) === row.id);
    if (master === undefined) throw new Problem('refused', `there is no master of a group ${group}`);
    if (fit.length === 0) throw new Problem('refused', `group ${group} has no ${to ? 'such ' : ''}replica in sync`);
    const { 'switch-timeout-ms': limitMs } = await control.read('SETTINGS');
    say(`${fit.map(({ id }) => id).join(' or ')} becomes the master, and ${master.id} a replica`);
    say(`Its commands wait meanwhile, and no write is lost. After ${limitMs} ms the switch is given up`);
  },

  async 'settings set'({ args: [given = '', text = ''], control, say }, options) {
    const own = Object.entries(CLUSTER_SETTINGS).find(([name]) => name === given.toLowerCase());
    if (own !== undefined) {
      say(`${own[0]} goes from ${(await control.read('SETTINGS'))[own[0]]} to ${text}, at once`);
      return say(own[1].does);
    }
    const setting = await daemonSettingOf(given, text, chosen(options));
    if (setting === null) throw new Problem('refused', `there is no setting '${given}'`);
    const { daemon, name, value } = setting;
    if (daemon === 'server') await requireRoom({ control }, { [name]: value });
    const { common, proxySettings } = await control.view();
    const kept = (daemon === 'server' ? common : proxySettings).find((entry) => entry.name === name);
    const { does, immutable } = (await TABLES[daemon]()).settings.table[name].traits;
    const before = kept ? `'${decodeUtf8(kept.value)}'` : 'the value of their flags or the default';
    say(
      `All ${daemon === 'server' ? 'data nodes' : 'proxies'} get ${name} '${value}' ${immutable ? 'at their next start' : 'at once'}, in place of ${before}`,
    );
    if (does) say(does);
    const risk = daemon === 'server' ? riskOf(name, value) : null;
    if (risk !== null) say(risk);
  },
};

export class Changes {
  last: RunningChange | null = null;
  private reshaping = new AbortController();

  constructor(private readonly contextOf: () => VerbContext) {}

  /** Resolves with what the verb has printed. */
  async make({ args, dryRun, options, verb }: WantedChange): Promise<string[]> {
    const lines: string[] = [];
    const context = this.printingTo((line) => void lines.push(line), args);
    const words = CONTROL_WORDS[verb](args, options);
    try {
      if (dryRun) await PREVIEWS[verb](context, options);
      else if (verb === 'shape') await Promise.race([this.reshape(options), sleep(realTimers, SHAPE_ANSWER_MS)]);
      else if (verb === 'groups switch') await context.control.send(words, 'with-id');
      else await SETTING_VERBS.find(({ name }) => name === verb)!.steps!(context, words, options);
    } catch (error) {
      throw new Problem('refused', failureOf(error).message, { hints: lines });
    }
    return lines;
  }

  private async reshape(options: VerbOptions): Promise<void> {
    this.reshaping.abort();
    this.reshaping = new AbortController();
    const change: RunningChange = { state: 'running', text: '' };
    const context = this.printingTo((line) => void (change.text = line), []);
    this.last = change;
    try {
      await SHAPE_VERB.steps!({ ...context, signal: this.reshaping.signal }, [], options);
      change.state = 'done';
    } catch (error) {
      change.state = 'failed';
      change.text = (error as Error).message;
      if (this.last === change) throw error;
    }
  }

  private printingTo(say: (line: string) => void, args: readonly string[]): VerbContext {
    return { ...this.contextOf(), args, say, show: (_, text) => say(text) };
  }
}
