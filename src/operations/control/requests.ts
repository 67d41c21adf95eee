/**
 * The requests that programs send to the config servers, with their arguments and replies. A map in a reply is an object.
 */
import type * as config from '../../nodes/config';
import type { DatabaseMode, DualWriteMode } from '../../slots';

export type Word = string | number;

export interface Reads {
  STATUS(): config.StatusReply;
  TOP(): config.TopRow[];
  LOAD(): config.LoadReplyRow[];
  SETTINGS(): Readonly<Record<string, number>>;
  EVENTS(count: number): config.EventRow[];
  'COMMON AWAIT'(): number;
  'COMMON DAEMONS'(): config.DaemonRow[];
  'COMMON LIST'(): Record<'kind' | 'name' | 'value', string>[];
  'CONFIG LIST'(): config.ConfigListRow[];
  'DATABASES LIST'(): config.DatabaseListRow[];
  'DUALWRITE FACTS'(): config.DualWriteFactsReply;
  'DUALWRITE SHOW'(): config.DualWriteReply;
  'FAILOVER LIST'(): config.FailoverListRow[];
  'FAILOVER REPORTS'(count: number): config.FailoverReportRow[];
  'GROUP LIST'(): config.GroupListRow[];
  'MACHINE LIST'(): config.MachineListRow[];
  'MOVE LIST'(): config.MoveListReply;
  'MOVE REPORTS'(count: number): config.MoveReportRow[];
  'NODE LIST'(): config.NodeListRow[];
  'NODE REPORT'(reporter: 'MACHINE', host: string, json: string): number;
  'PROXY LIST'(): config.ProxyListRow[];
  'RESTORE SHOW'(): config.RestoreReply;
  'SHAPE GET'(): config.ShapeReply;
  'SHAPE PLAN'(groups: number, option: 'MAXMEMORY', bytes: number): config.RebalancePlanReply;
  'STRAYS LIST'(): config.StrayRow[];
  'USER LIST'(): config.UserListReply;
  'VIEW GET'(): string;
}

export interface Changes {
  SET: [name: string, value: number];
  'CLUSTER RECOVER': [...words: string[]];
  'COMMON SET': [kind: 'setting' | 'proxy-setting', name: string, value: string];
  'COMMON UNSET': [kind: 'setting' | 'proxy-setting', name: string];
  'CONFIG ADD': [id: number, peerAddress: string, address: string, ...options: Word[]];
  'CONFIG LEADER': [id: number];
  'CONFIG REMOVE': [id: number];
  'DATABASES DIVIDE': [database: number];
  'DATABASES NOTE': [database: number, use: string, example: string];
  'DATABASES SET': [database: number, mode: DatabaseMode, ...options: Word[]];
  'DUALWRITE SET-MODE': [mode: DualWriteMode];
  'DUALWRITE START': [direction: 'FROM' | 'TO', ...server: string[]];
  'DUALWRITE STOP': [...options: string[]];
  'DUALWRITE UPDATE': [...server: string[]];
  'DUALWRITE VERIFY': [];
  'GROUP ADD': [group: number, host: string, port: number, ...options: Word[]];
  'GROUP CREATE': [group: number];
  'GROUP DELETE': [group: number];
  'GROUP FAILOVER': [group: number, ...options: Word[]];
  'GROUP REMOVE': [group: number, member: string];
  'GROUP SWITCH': [group: number, ...options: Word[]];
  'MACHINE RENAME': [token: string, ...pairs: string[]];
  'MACHINE RESERVE': [host: string];
  'MACHINE SET': [host: string, ...options: Word[]];
  'MOVE CANCEL': [move: number | 'ALL'];
  'NODE ADMIT': [member: string];
  'PROXY DEREGISTER': [proxy: string];
  'REBALANCE START': [basis: string, plan: string];
  'RESTORE BEGIN': [];
  'RESTORE END': [];
  'SHAPE BALANCED': [groups: number];
  'SHAPE DROP': [group: number];
  'SHAPE SET': [groups: number, ...options: Word[]];
  'SLOTS MOVE': [slots: string, group: number];
  'SLOTS SET-RULES': [...rules: string[]];
  'SLOTS SPREAD': [...groups: number[]];
  'USER DELETE': [name: string];
  'USER SET': [name: string, ...rules: string[]];
}

/** The name of a change, followed by its arguments. */
export type ChangeRequest = { [Name in keyof Changes]: [Name, ...Changes[Name]] }[keyof Changes];
