/**
 * Changes: says what a verb of cachectl would do, and runs it for the console.
 *
 * A new shape or an undo may take hours, so it goes on after its request was answered. The progress of a shape is in the
 * config servers, and the next shape ends it, as Ctrl-C would. An undo is the continuation of its preview: see undo-run.ts.
 */
import { randomUUID } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { decodeUtf8, formatMemory, MINUTE_MS, periodRule, realTimers, sleep } from '../../../base';
import { CLUSTER_SETTINGS, withSetting, type ClusterSettings } from '../../../nodes/config';
import { Problem } from '../../../operations';
import { memberProblem } from '../../../parts/views';
import type { RunningChange, WantedChange } from '../../../platform/admin';
import { CONTROL_WORDS } from '../../../platform/api';
import { TABLES } from '../daemon-settings';
import { fail } from '../dump/verbs';
import { failureOf } from '../failure';
import { chosen, costsOf, daemonSettingOf, requireRoom, SETTING_VERBS } from '../setting-verbs';
import { SHAPE_VERB } from '../shape/verb';
import type { VerbContext, VerbOptions } from '../verb';
import { PREVIEW_MS_MAX, UndoRun } from './undo-run';

/** Most refusals come within this time, and are then shown in the dialog. */
const ANSWER_MS = 1000;

type Preview = (context: VerbContext, options: VerbOptions) => Promise<void>;

const PREVIEWS: Readonly<Record<Exclude<WantedChange['verb'], 'backups restore'>, Preview>> = {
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

  async 'settings set'({ args: [given = '', text = ''], control, login, say }, options) {
    const own = Object.entries(CLUSTER_SETTINGS).find(([name]) => name === given.toLowerCase());
    if (own !== undefined) {
      const settings = await control.read('SETTINGS');
      requireValid(settings as ClusterSettings, own[0] as keyof typeof CLUSTER_SETTINGS, text);
      say(`${own[0]} goes from ${settings[own[0]]} to ${text}, at once`);
      return say(own[1].does);
    }
    const setting = await daemonSettingOf(given, text, chosen(options));
    if (setting === null) throw new Problem('refused', `there is no setting '${given}'`);
    const { daemon, name, value } = setting;
    if (daemon === 'server') await requireRoom({ control }, { [name]: value });
    const { common, proxySettings } = await control.view();
    const kept = (daemon === 'server' ? common : proxySettings).find((entry) => entry.name === name);
    const { traits } = (await TABLES[daemon]()).settings.table[name];
    const { does, immutable } = traits;
    const before = kept
      ? `'${readableValue(traits, decodeUtf8(kept.value))}'`
      : 'the value of their flags or the default';
    say(
      `All ${daemon === 'server' ? 'data nodes' : 'proxies'} get ${name} '${readableValue(traits, value)}' ${immutable ? 'at their next start' : 'at once'}, in place of ${before}`,
    );
    if (does) say(does);
    for (const cost of await costsOf({ control, login }, setting)) say(cost);
  },
};

/** A size gets its unit, as in `100mb`. */
export function readableValue({ takes = '' }: { takes?: string }, value: string): string {
  return takes.startsWith('size') && /^\d{1,15}$/.test(value) ? formatMemory(Number(value)) : value;
}

function requireValid(settings: ClusterSettings, name: keyof typeof CLUSTER_SETTINGS, text: string): void {
  if (name === 'backup-every' || name === 'backup-keep') {
    const fault = periodRule(name === 'backup-every' ? 'never' : 'forever').faultOf(text);
    if (text !== '0' && fault !== null) throw new Problem('invalid', `${name} ${fault}`);
  } else {
    withSetting(settings, name, /^\d+$/.test(text) ? Number(text) : NaN);
  }
}

export class Changes {
  last: RunningChange[] = [];
  private reshaping = new AbortController();
  /** The last preview of an undo, with the name and the options of its request. */
  private undo: { readonly run: UndoRun; readonly request: unknown } | null = null;

  /** @param logins the options of the console, which may name files of passwords */
  constructor(
    private readonly contextOf: () => VerbContext,
    private readonly logins: VerbOptions,
  ) {}

  /** Resolves with what the verb has printed. */
  async make({ args, dryRun, options: given, preview, verb }: WantedChange): Promise<string[]> {
    const lines: string[] = [];
    const context = this.printingTo((line) => void lines.push(line), args);
    const { proxyPasswordFile, serverPasswordFile } = this.logins;
    const options = { ...given, proxyPasswordFile, serverPasswordFile };
    try {
      if (verb === 'backups restore') {
        if (dryRun) return await this.previewUndo(options, preview);
        await this.confirmUndo(options, preview);
      } else if (dryRun) await PREVIEWS[verb](context, options);
      else if (verb === 'shape') await this.reshape(options);
      else if (verb === 'groups switch') await context.control.send(CONTROL_WORDS[verb](args, options), 'with-id');
      else
        await SETTING_VERBS.find(({ name }) => name === verb)!.steps!(
          context,
          CONTROL_WORDS[verb](args, options),
          options,
        );
    } catch (error) {
      throw new Problem('refused', failureOf(error).message, { hints: lines });
    }
    return lines;
  }

  private reshape(options: VerbOptions): Promise<void> {
    this.reshaping.abort();
    this.reshaping = new AbortController();
    const { signal } = this.reshaping;
    return this.begin('New shape', (tell) => SHAPE_VERB.steps!({ ...this.printingTo(tell, []), signal }, [], options));
  }

  private previewUndo(options: VerbOptions, name: string | undefined): Promise<string[]> {
    if (options.at === undefined) throw new Problem('invalid', 'an undo needs a time');
    // The preview would show a state that the other undo is changing.
    if (this.last.some(({ state, title }) => title === 'Undo' && state === 'running'))
      throw new Problem('conflict', 'another undo has not ended');
    this.undo?.run.decline();
    const run = new UndoRun(realTimers, async (voice) => {
      const { restoreFiles } = await import('../dump/steps');
      await restoreFiles({ ...this.contextOf(), args: [], ...voice }, [], options).catch(fail);
    });
    this.undo = { run, request: [name, options] };
    return run.preview;
  }

  private confirmUndo(options: VerbOptions, name: string | undefined): Promise<void> {
    const { undo } = this;
    if (undo === null || !undo.run.isWaiting || !isDeepStrictEqual(undo.request, [name, options]))
      throw new Problem(
        'conflict',
        `this preview was used, was replaced by another, or is over ${PREVIEW_MS_MAX / MINUTE_MS} minutes old. Go back, and show the plan again`,
      );
    return this.begin('Undo', (tell) => undo.run.confirm(tell));
  }

  /** Resolves when the work ends, or goes on without a request. The work tells the text that the page shows. */
  private begin(title: string, work: (tell: (text: string) => void) => Promise<void>): Promise<void> {
    const change: RunningChange = { id: randomUUID(), title, state: 'running', text: '' };
    this.last = [...this.last.filter((each) => each.title !== title), change];
    const working = work((text) => void (change.text = text)).then(
      () => void (change.state = 'done'),
      (error: Error) => {
        change.state = 'failed';
        if (!change.text.includes(error.message)) change.text = error.message;
        if (this.last.includes(change)) throw error;
      },
    );
    return Promise.race([working, sleep(realTimers, ANSWER_MS)]);
  }

  private printingTo(say: (line: string) => void, args: readonly string[]): VerbContext {
    return { ...this.contextOf(), args, say, show: (_, text) => say(text) };
  }
}
