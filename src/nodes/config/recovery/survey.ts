/**
 * The survey of a recovery: asks the named servers what they know, then the members of the newest view that any of them
 * has, and so on. It changes nothing.
 */
import { CacheError } from '../../../base';
import { infoField } from '../../../parts/metrics';
import { addressOf } from '../../../net';
import { ClusterView } from '../../../slots';
import { MONITOR_CLIENT_NAME } from '../../../parts/views';
import { askServer, type ServerAsker } from '../ask-server';
import type { LinkReply } from '../control-host';
import { readInfo, type NodeInfo } from '../failover/info-reader';

/** What one server says. */
export interface Witness extends NodeInfo {
  /** It is null for a stock server, an older version, and a node that has only seen a cluster without groups. */
  readonly view: ClusterView | null;
  /** The newest version and epoch that it has heard of; 0 if it does not say. */
  readonly version: number;
  readonly epoch: number;
  readonly hasLease: boolean;
  /** Whether another connection of a config server is in use there. */
  readonly isWatched: boolean;
}

export interface Survey {
  /** The newest view of the cluster; null if none was found. */
  readonly view: ClusterView | null;
  /** What the server at each `host:port` says, or why it says nothing. */
  readonly answers: ReadonlyMap<string, Witness | string>;
}

const QUESTIONS = [['INFO'], ['SLOTCACHE', 'VIEW'], ['CLIENT', 'LIST', 'TYPE', 'normal']];

/** The cluster is that of the backup, or else that of the first server that names one. */
export function survey(
  asker: ServerAsker,
  seeds: readonly string[],
  backup: ClusterView | null,
  done: (survey: Survey) => void,
): void {
  const answers = new Map<string, Witness | string>();
  const round = (view: ClusterView | null): void => {
    const ids = [...new Set([...seeds, ...memberIdsOf(view)])].filter((id) => !answers.has(id));
    if (ids.length === 0) return done({ view, answers });
    for (const id of ids) {
      askServer(asker, addressOf(id), QUESTIONS, (replies) => {
        answers.set(id, typeof replies === 'string' ? replies : witnessOf(replies));
        if (ids.every((each) => answers.has(each)))
          round(ids.map((each) => answers.get(each)!).reduce(newerView, view));
      });
    }
  };
  round(backup);
}

export function memberIdsOf(view: ClusterView | null): string[] {
  return view?.groups.flatMap(({ members }) => members.map(({ id }) => id)) ?? [];
}

function newerView(known: ClusterView | null, answer: Witness | string): ClusterView | null {
  const view = typeof answer === 'string' ? null : answer.view;
  if (known === null || view === null) return known ?? view;
  const isSameCluster = known.cluster === '' || known.cluster === view.cluster;
  return isSameCluster && view.version > known.version ? view : known;
}

function witnessOf([infoReply, viewReply, clients]: readonly (LinkReply | Error)[]): Witness | string {
  const text = typeof infoReply === 'string' ? infoReply : '';
  const info = readInfo(text);
  if (info === null || info.report.runId === '') return 'is not a data node';
  if (info.report.isLoading) return 'is loading its data';
  if (info.node !== '' && viewReply instanceof Error) return `does not tell its view: ${viewReply.message}`;
  let view: ClusterView | null = null;
  try {
    if (typeof viewReply === 'string') view = ClusterView.parse(viewReply);
  } catch (error) {
    if (!(error instanceof CacheError)) throw error;
    return `has an invalid view: ${error.message}`;
  }
  const number = (name: string): number => Number(infoField(text, name)) || 0;
  const isWatcher = (line: string): boolean =>
    line.includes(` name=${MONITOR_CLIENT_NAME} `) && / idle=[01] .* cmd=(ping|info)\b/.test(line);
  return {
    ...info,
    view: view?.groups.length === 0 ? null : view,
    version: Math.max(number('slotcache_view'), view?.version ?? 0),
    epoch: number('slotcache_epoch'),
    hasLease: number('slotcache_lease_ms') > 0,
    isWatched: typeof clients === 'string' && clients.split('\n').some(isWatcher),
  };
}
