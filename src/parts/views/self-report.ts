/**
 * What a proxy, a config server or a machine tells the leader about itself once a second (NODE REPORT), as JSON. A data node has such
 * facts in its INFO. The leader turns both into the findings of STATUS.
 */
import * as v from 'valibot';
import { jsonOrNull, objectOf, VERSION, type Parsed } from '../../base';
import type { Listeners } from '../../net';
import { printable, timeText } from '../documents';
import type { Sample } from '../prometheus';
import type { FindingKind } from './finding-kinds';

export const REPORT_EVERY_MS = 1000;

const ITEMS_MAX = 64;
const TEXT_CHARS_MAX = 300;
const SENTENCES_CHARS_MAX = 1500;

const TEXT = shownUpTo(TEXT_CHARS_MAX);
const SENTENCES = shownUpTo(SENTENCES_CHARS_MAX);

/** A setting or library of the cluster that a daemon has refused. */
export type SettingFault = Parsed<typeof SETTING_FAULT>;
const SETTING_FAULT = v.object({ kind: SENTENCES, name: SENTENCES, reason: SENTENCES });

/** A finding that only a machine can make. `id` is the address of a daemon, the name of a machine, or '' for the cluster. */
export type Trouble<Kind = FindingKind> = Readonly<{ kind: Kind } & Record<'id' | 'problem' | 'remedy', string>>;

export type MachineReport = Parsed<typeof MACHINE_REPORT>;
const MACHINE_REPORT = v.object({
  version: SENTENCES,
  zone: SENTENCES,
  /** The address under which its proxy registers. */
  proxy: SENTENCES,
  /** The memory for all its data nodes. */
  dataBytes: v.number(),
  /** A machine of a later version may know more kinds. */
  troubles: firstOf(
    objectOf<Trouble<string>>({ kind: SENTENCES, id: SENTENCES, problem: SENTENCES, remedy: SENTENCES }),
  ),
  notes: firstOf(SENTENCES),
});

export type SelfReport = Parsed<typeof SELF_REPORT>;
const SELF_REPORT = v.object({
  /** Its version of slotcache. A daemon of 0.6.0 does not tell it. */
  version: v.exactOptional(TEXT),
  /** The data nodes that it has been unable to use for a while, each with the last error. */
  unreachable: v.array(v.object({ id: TEXT, reason: TEXT })),
  /** The last error that its clients keep getting; else ''. */
  clientError: TEXT,
  /** Why it keeps refusing a client; else ''. A config server puts the client's address first. */
  refusal: TEXT,
  /** When its certificate ends, if that is soon; else ''. */
  certificateEnd: TEXT,
  /** The load of a proxy's clients, only while the leader asks for it; see parts/sessions/load-report.ts. */
  load: v.exactOptional(v.string()),
  /** Whether a proxy has middleware, or lacks some that its cluster requires. */
  middleware: v.exactOptional(v.picklist(['present', 'lacking'])),
  settingFault: v.exactOptional(SETTING_FAULT),
  /** The version of the newest setting of the cluster that a proxy has applied or refused. */
  settingsVersion: v.exactOptional(v.number()),
  /** The settings of the cluster for which its flags or its file have other values. */
  overridden: v.exactOptional(firstOf(v.string())),
  machine: v.exactOptional(MACHINE_REPORT),
  /** The time of day of a config server or machine. */
  wallMs: v.exactOptional(v.number()),
});

export const NOTHING_TO_REPORT: SelfReport = {
  version: VERSION,
  unreachable: [],
  clientError: '',
  refusal: '',
  certificateEnd: '',
};

/** The bits of the leader's answer. `isOutdone`: this proxy cannot reach masters that are at work, and should get no clients. */
export const REPORT_ANSWER = { isOutdone: 1, wantsLoad: 4 } as const;

/** Returns null if the text is not a report. */
export function readSelfReport(text: string): SelfReport | null {
  return jsonOrNull(SELF_REPORT, text);
}

function shownUpTo(charsMax: number): v.GenericSchema<unknown, string> {
  return v.pipe(
    v.string(),
    v.transform((text) => printable(text.slice(0, charsMax))),
  );
}

/** A list of which only the first items are kept. */
function firstOf<Item>(item: v.GenericSchema<unknown, Item>): v.GenericSchema<unknown, Item[]> {
  return v.pipe(
    v.array(item),
    v.transform((items) => items.slice(0, ITEMS_MAX)),
  );
}

/** The value of `certificateEnd` for a node with these listeners. */
export function certificateEndOf({ certificate }: Listeners): string {
  return certificate?.isDue === true ? timeText(certificate.endsAtMs) : '';
}

export function certificateSamples({ certificate }: Listeners): Sample[] {
  return certificate === null ? [] : [['slotcache_certificate_expiry_timestamp_seconds', certificate.endsAtMs / 1000]];
}
