/**
 * The state of a move in from another Redis, or out to one.
 */
import type { DualWriteReply } from '../../../src/admin';
import { controlRead } from '../../../src/api';
import { cellText, countText } from '../../../src/documents';
import { startDualWrite, stopDualWrite, switchDualWrite, verifyDualWrite } from '../../actions/control';
import { useResource } from '../../core/resources';
import { ActionButton } from '../../dialogs/action-button';
import { Block, Facts } from '../../parts/layout';
import { Empty, Loaded } from '../../parts/states';

export function DualWrite({ cluster }: { cluster: string }) {
  const shown = useResource(controlRead(cluster, 'DUALWRITE SHOW'));
  const actions =
    shown.data?.reply.mode === 'off' ? [startDualWrite] : [verifyDualWrite, switchDualWrite, stopDualWrite];
  return (
    <Block
      title="Dual write"
      tools={shown.data && actions.map((action) => <ActionButton action={action} fixed={{ cluster }} />)}
    >
      <Loaded of={shown}>
        {({ reply }) =>
          reply.mode === 'off' ? (
            <Empty>Off. It moves data in from another Redis, or out to one.</Empty>
          ) : (
            <Progress of={reply} />
          )
        }
      </Loaded>
    </Block>
  );
}

function Progress({ of }: { of: Exclude<DualWriteReply, { mode: 'off' }> }) {
  const { copied, mode, problem, queued, source, state, target, verification: check } = of;
  const { access, feed, kind, scanned, seeds, skipped, total } = of;
  const omitted = Object.entries(skipped ?? {}).map(([type, count]) => `${countText(count)} of the type ${type}`);
  return (
    <Facts
      of={{
        From: source,
        To: target,
        'Other server': kind && { sentinel: `Sentinel, master ${of['master-name']}`, cluster: 'Redis Cluster' }[kind],
        'Its addresses': seeds?.join(', '),
        Login: access ? 'from the URL' : 'from the settings of proxies and mirror',
        'Clients are answered by': mode === 'source-first' ? source : target,
        Mirror: state,
        Feed: feed === 'none' ? <b>none: changes are not copied</b> : feed,
        Compared:
          state === 'copying' && total !== undefined && `${cellText(scanned, 'count')} of ${countText(total)} keys`,
        Problem: problem && <b>{problem}</b>,
        Lag: cellText(of['lag-ms'], 'ms'),
        Keys: copied !== undefined && `${countText(copied)} copied, ${cellText(queued, 'count')} wait`,
        'Left out': skipped && (omitted.join(', ') || 'no keys'),
        Verification:
          check &&
          (check.state === 'waiting'
            ? 'waiting'
            : `${check.state}: ${countText(check.differing)} of ${countText(check.checked)} keys differ`),
      }}
    />
  );
}
