/**
 * ConfigReply: the result of parsing a request to a config server, before anything was carried out: a reply, or what
 * has to be done.
 *
 * It is plain data, created by `perform` (commands.ts). Error texts contain only printable ASCII, so no client input
 * can end a RESP line early.
 */
import { printable, printableUpTo, type SelfReport } from '../../../parts/views';
import type { Engine, MemberParts } from '../../../slots';
import type { DatabaseCommand } from '../databases/records';
import type { DualWriteRequest } from '../dual-write/commands';
import type { Applicant } from '../forming/join-plan';
import type { Reporter } from '../health/reports';
import type { MoveRequest } from '../moves/commands';
import type { RecoveryRequest } from '../recovery/request';
import type { ConfigCommand, ConfigMember, FailoverKind } from '../state/records';
import type { ReplyValue } from './cluster-status';
import type { ControlAnswer } from './request-forwarder';
import type { Refusal } from '../state/state';

export { printable, printableUpTo };

/** A refusal may show examples, and list the commands that lead on. */
const REFUSAL_CHARS_MAX = 2000;

/** A request that needs more steps than applying one command (operations.ts). */
export type Operation =
  /** Ask the server for its INFO, then add it. If `engine` is null, the engine comes from that INFO. */
  | {
      readonly does: 'add-member';
      readonly group: number;
      readonly member: MemberParts;
      readonly engine: Engine | null;
      readonly isForced: boolean;
      readonly isChecked: boolean;
    }
  | {
      readonly does: 'change-master';
      readonly kind: Exclude<FailoverKind, 'automatic'>;
      readonly group: number;
      readonly target: string;
      /** Also while the group moves slots. */
      readonly isForced?: boolean;
      /** The request is refused if the group has another epoch. */
      readonly epoch?: number;
    }
  | {
      readonly does: 'renew';
      readonly holder: 'PROXY' | 'SERVER' | 'MIRROR';
      readonly runId: string;
      readonly version: number;
      readonly report?: string;
      /** The version of slotcache that a proxy or mirror has told; else ''. */
      readonly release: string;
      /** Whether a proxy or mirror has told a version that is too old, or lacks CAPA, which 0.6.0 always sends. */
      readonly isOutdated: boolean;
    }
  | { readonly does: 'join'; readonly applicant: Applicant }
  | { readonly does: 'report'; readonly reporter: Reporter; readonly id: string; readonly report: SelfReport }
  | { readonly does: 'top' | 'load' }
  | { readonly does: 'list-databases' }
  | Extract<DatabaseCommand, { does: 'set-database-mode' }>
  | { readonly does: 'dual-write'; readonly request: DualWriteRequest }
  | { readonly does: 'dual-write-facts' }
  | { readonly does: 'moves'; readonly request: MoveRequest }
  | { readonly does: 'recover'; readonly request: RecoveryRequest }
  | { readonly does: 'await-common'; readonly memberId: string | null }
  | { readonly does: 'accept-node'; readonly memberId: string; readonly isForced: boolean }
  | { readonly does: 'add-config'; readonly member: ConfigMember }
  | { readonly does: 'remove-config'; readonly id: number }
  | { readonly does: 'lead'; readonly id: number };

export type ConfigReply =
  | { readonly kind: 'value'; readonly value: ReplyValue }
  /** An error reply: text without the leading '-' and without a line end. */
  | { readonly kind: 'error'; readonly text: string }
  /** A change. The reply is the new version as an integer, when the change is durable. */
  | { readonly kind: 'propose'; readonly command: ConfigCommand }
  | { readonly kind: 'operate'; readonly operation: Operation }
  /** Push {@link viewMessage} of the current view if it is newer than `version`, and of every view from now on. */
  | { readonly kind: 'subscribe'; readonly version: number }
  /** Push {@link eventMessage} of every event from now on. */
  | { readonly kind: 'subscribe-events' }
  /** The client reports that the data node with this run id has ended (attestation.ts). The reply is OK. */
  | { readonly kind: 'attest'; readonly runId: string }
  /** The watchdog of a data node reports that one command has run for so long. The reply is OK. */
  | { readonly kind: 'busy'; readonly runId: string; readonly busyMs: number }
  /** The client routes by that version now. Has no reply. */
  | { readonly kind: 'acknowledge'; readonly version: number };

/** The error reply for a proposal that was refused. */
export function refusalText({ code, message }: Pick<Refusal, 'message'> & { readonly code: string }): string {
  return `${code} ${printableUpTo(message, REFUSAL_CHARS_MAX)}`;
}

export function value(value: ReplyValue): ControlAnswer {
  return { kind: 'value', value };
}

export function error(text: string): ControlAnswer {
  return { kind: 'error', text };
}

/** The error for a request that the state of the cluster does not allow. */
export function refusal(message: string, code = 'REFUSED'): ControlAnswer {
  return error(refusalText({ code, message }));
}

export function propose(command: ConfigCommand): ConfigReply {
  return { kind: 'propose', command };
}

export function operate(operation: Operation): ConfigReply {
  return { kind: 'operate', operation };
}

export function withInteger(text: string, least: number, then: (value: number) => ConfigReply): ConfigReply {
  const number = integer(text);
  return number >= least ? then(number) : notAnInteger();
}

export function integer(text: string): number {
  return /^(0|-?[1-9][0-9]{0,14})$/.test(text) ? Number(text) : NaN;
}

export function notAnInteger(): ConfigReply {
  return error('ERR value is not an integer or out of range');
}
