/**
 * What a proxy, a config server or a machine tells the leader about itself once a second (NODE REPORT), as JSON. A data node has such
 * facts in its INFO. The leader turns both into the findings of STATUS.
 */
import { CacheError, JsonFields } from '../../base';
import type { Listeners } from '../../net';
import { printable, timeText } from '../documents';
import type { Sample } from '../prometheus';
import type { FindingKind } from './finding-kinds';

export const REPORT_EVERY_MS = 1000;

const ITEMS_MAX = 64;
const TEXT_CHARS_MAX = 300;
const SENTENCES_CHARS_MAX = 1500;

export interface SelfReport {
  /** The data nodes that it has been unable to use for a while, each with the last error. */
  readonly unreachable: readonly { readonly id: string; readonly reason: string }[];
  /** The last error that its clients keep getting; else ''. */
  readonly clientError: string;
  /** Why it keeps refusing a client; else ''. A config server puts the client's address first. */
  readonly refusal: string;
  /** When its certificate ends, if that is soon; else ''. */
  readonly certificateEnd: string;
  /** A proxy lists these only while the leader asks for them. The text of a key has one character for each byte. */
  readonly hotKeys: readonly { readonly key: string; readonly group: number; readonly requests: number }[];
  readonly settingFault?: SettingFault;
  /** The version of the newest setting of the cluster that a proxy has applied or refused. */
  readonly settingsVersion?: number;
  /** The settings of the cluster for which its flags or its file have other values. */
  readonly overridden?: readonly string[];
  readonly machine?: MachineReport;
  /** The time of day of a config server or machine. */
  readonly wallMs?: number;
}

/** A setting or library of the cluster that a daemon has refused. */
export type SettingFault = Readonly<Record<'kind' | 'name' | 'reason', string>>;

/** A finding that only a machine can make. `id` is the address of a daemon, the name of a machine, or '' for the cluster. */
export type Trouble<Kind = FindingKind> = Readonly<{ kind: Kind } & Record<'id' | 'problem' | 'remedy', string>>;

export interface MachineReport {
  readonly version: string;
  readonly zone: string;
  /** The address under which its proxy registers. */
  readonly proxy: string;
  /** The memory for all its data nodes. */
  readonly dataBytes: number;
  /** A machine of a later version may know more kinds. */
  readonly troubles: readonly Trouble<string>[];
  readonly notes: readonly string[];
}

export const NOTHING_TO_REPORT: SelfReport = {
  unreachable: [],
  clientError: '',
  refusal: '',
  certificateEnd: '',
  hotKeys: [],
};

/** The bits of the leader's answer. `isOutdone`: this proxy cannot reach masters that are at work, and should get no clients. */
export const REPORT_ANSWER = { isOutdone: 1, wantsHotKeys: 2 } as const;

/** Returns null if the text is not a report. */
export function readSelfReport(text: string): SelfReport | null {
  const shown = (fields: JsonFields, name: string): string => printable(fields.text(name).slice(0, TEXT_CHARS_MAX));
  try {
    const report = JsonFields.parse(text, 'the report');
    return {
      unreachable: report
        .items('unreachable')
        .map((each) => ({ id: shown(each, 'id'), reason: shown(each, 'reason') })),
      clientError: shown(report, 'clientError'),
      refusal: shown(report, 'refusal'),
      certificateEnd: shown(report, 'certificateEnd'),
      hotKeys: report
        .items('hotKeys')
        .slice(0, ITEMS_MAX)
        .map((each) => ({ key: each.text('key'), group: each.number('group'), requests: each.number('requests') })),
      ...(report.has('settingFault') && {
        settingFault: textsOf(report.fields('settingFault'), 'kind', 'name', 'reason'),
      }),
      ...(report.has('settingsVersion') && { settingsVersion: report.number('settingsVersion') }),
      ...(report.has('wallMs') && { wallMs: report.number('wallMs') }),
      ...(report.has('overridden') && { overridden: report.texts('overridden').slice(0, ITEMS_MAX) }),
      ...(report.has('machine') && { machine: readMachineReport(report.fields('machine')) }),
    };
  } catch (error) {
    if (error instanceof CacheError) return null;
    throw error;
  }
}

function readMachineReport(fields: JsonFields): MachineReport {
  const troubles = fields.items('troubles').slice(0, ITEMS_MAX);
  return {
    ...textsOf(fields, 'version', 'zone', 'proxy'),
    dataBytes: fields.number('dataBytes'),
    troubles: troubles.map((each) => textsOf(each, 'kind', 'id', 'problem', 'remedy')),
    notes: fields.texts('notes').slice(0, ITEMS_MAX).map(sentencesOf),
  };
}

function textsOf<Name extends string>(fields: JsonFields, ...names: Name[]): Record<Name, string> {
  return Object.fromEntries(names.map((name) => [name, sentencesOf(fields.text(name))])) as Record<Name, string>;
}

function sentencesOf(text: string): string {
  return printable(text.slice(0, SENTENCES_CHARS_MAX));
}

/** The value of `certificateEnd` for a node with these listeners. */
export function certificateEndOf({ certificate }: Listeners): string {
  return certificate?.isDue === true ? timeText(certificate.endsAtMs) : '';
}

export function certificateSamples({ certificate }: Listeners): Sample[] {
  return certificate === null ? [] : [['slotcache_certificate_expiry_timestamp_seconds', certificate.endsAtMs / 1000]];
}
