/**
 * NewMemberCheck: asks a server for its INFO before it becomes a member of a group.
 *
 * The leader asks once, on a separate connection. The check is necessary because a new replica loses its own data, and
 * because some servers cannot be members: a node of a Redis Cluster answers MOVED, and a server that is loading does
 * not know its data yet. A server that already replicates from the group's master has nothing to lose.
 */
import type { World } from '../../base';
import { parseInfo } from '../../metrics';
import type { Engine } from '../../slots';
import type { ServerDialer, ServerLink } from '../control-host';

export type Finding =
  | { readonly isFit: true; readonly engine: Engine; readonly runId: string }
  /** An operator can override UNSAFE, but not REFUSED. */
  | { readonly isFit: false; readonly code: 'REFUSED' | 'UNSAFE'; readonly message: string };

export interface NewMember {
  readonly host: string;
  readonly port: number;
  /** The master of the group that it joins as a replica; null if it is to be the master. */
  readonly master: { readonly host: string; readonly port: number } | null;
  /** Its data may be overwritten. */
  readonly isForced: boolean;
}

const TIMEOUT_MS = 2000;

/** Checks a server. `done` is called once, within two seconds. */
export function checkNewMember(
  world: Pick<World, 'timers'>,
  dial: ServerDialer,
  candidate: NewMember,
  done: (finding: Finding) => void,
): void {
  const { host, port } = candidate;
  let link: ServerLink | null = null;
  let isOver = false;
  const end = (finding: Finding): void => {
    if (isOver) return;
    isOver = true;
    cancel();
    link?.close();
    done(finding);
  };
  const refuse = (reason: string): void => end({ isFit: false, code: 'REFUSED', message: `${host}:${port} ${reason}` });
  const cancel = world.timers.after(TIMEOUT_MS, () => refuse(`does not answer within ${TIMEOUT_MS} ms`));
  link = dial(
    { host, port },
    {
      opened: () =>
        link?.command(['INFO'], (reply) => {
          if (reply instanceof Error) refuse(`does not answer INFO: ${reply.message}`);
          else end(judge(parseInfo(typeof reply === 'string' ? reply : ''), candidate));
        }),
      closed: (_, reason) => refuse(`cannot be reached: ${reason}`),
    },
  );
}

function judge(info: ReadonlyMap<string, string>, candidate: NewMember): Finding {
  const id = `${candidate.host}:${candidate.port}`;
  const unfit = (code: 'REFUSED' | 'UNSAFE', reason: string): Finding => ({
    isFit: false,
    code,
    message: `${id} ${reason}`,
  });
  const runId = info.get('run_id') ?? '';
  if (runId === '') return unfit('REFUSED', 'has no run id, so it cannot be a member');
  if (info.get('cluster_enabled') === '1') return unfit('REFUSED', 'is a node of a Redis Cluster');
  if (info.get('loading') === '1') return unfit('REFUSED', 'is loading its data; try again when it has');
  const { master, isForced } = candidate;
  const isFollowing =
    info.get('role') === 'slave' &&
    info.get('master_host') === master?.host &&
    info.get('master_port') === String(master?.port);
  const hasData = [...info.keys()].some((name) => /^db[0-9]+$/.test(name));
  if (master !== null && hasData && !isFollowing && !isForced) {
    return unfit('UNSAFE', 'has data, which would be replaced by those of the master; FORCE does it anyway');
  }
  return { isFit: true, engine: info.get('slotcache_managed') === '1' ? 'slotcache' : 'redis', runId };
}
