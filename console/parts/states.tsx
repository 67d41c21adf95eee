/**
 * What a screen shows instead of data, or beside old data: loading, empty, refused, stale.
 */
import type { ComponentChildren } from 'preact';
import type { Refusal } from '../core/api';
import type { Resource } from '../core/resources';
import { sentence } from '../core/words';
import { Advice } from './advice';
import { Age } from './layout';
import { Status, type Tone } from './status';

const TITLES: Readonly<Record<string, string>> = {
  invalid: 'Not valid',
  forbidden: 'Not allowed',
  'not-found': 'Not found',
  unplaceable: 'It does not fit',
  'plan-changed': 'The plan is outdated',
  unavailable: 'Not available',
  unreachable: 'No connection',
  internal: 'Failed',
};

export function Loaded<Data>({ children, of }: { of: Resource<Data>; children: (data: Data) => ComponentChildren }) {
  const { data, refusal, staleSinceMs } = of;
  if (data === undefined) return refusal === null ? <Loading /> : <Refused refusal={refusal} />;
  return (
    <>
      {/* The frame reports a lost connection once for the whole page. */}
      {refusal !== null && refusal.code !== 'unreachable' && (
        <Notice tone="warning" title="Old data">
          These data are <Age sinceMs={staleSinceMs} /> old. {sentence(refusal.message)}
        </Notice>
      )}
      {children(data)}
    </>
  );
}

export function Loading() {
  return (
    <div class="loading" role="status" aria-label="Loading">
      <i />
      <i />
      <i />
    </div>
  );
}

export function Refused({
  refusal: { code = 'internal', hints = [], message },
}: {
  refusal: Error & Partial<Refusal>;
}) {
  return (
    <div class="refused" role="alert">
      <Status tone="critical">{TITLES[code] ?? 'Refused'}</Status>
      <p>{sentence(message)}</p>
      {hints.length > 0 && code !== 'unauthenticated' && (
        <ul>
          {hints.map((hint) => (
            <li>
              <Advice of={/^(cachectl|slotcache) /.test(hint) ? `\`${hint}\`` : sentence(hint)} />
            </li>
          ))}
        </ul>
      )}
    </div>
  );
}

interface NoticeProps {
  tone: Tone;
  title: string;
  children: ComponentChildren;
  action?: ComponentChildren;
}

export function Notice({ action, children, title, tone }: NoticeProps) {
  return (
    <div class={`notice ${tone}`}>
      <Status tone={tone}>{title}</Status>
      <span>{children}</span>
      {action}
    </div>
  );
}

/** Says what would be here, and how to get it. */
export function Empty({ action, children }: { children: ComponentChildren; action?: ComponentChildren }) {
  return (
    <div class="empty">
      <p>{children}</p>
      {action}
    </div>
  );
}

/** For an answer that was collected from several nodes. */
export function Missing({ nodes }: { nodes: readonly string[] }) {
  if (nodes.length === 0) return null;
  return (
    <Notice tone="warning" title="Incomplete">
      No answer from {nodes.join(', ')}.
    </Notice>
  );
}
