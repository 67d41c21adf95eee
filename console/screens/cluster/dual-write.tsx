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
  return (
    <Facts
      of={{
        From: source,
        To: target,
        'Clients are answered by': mode === 'source-first' ? source : target,
        Mirror: state,
        Problem: problem && <b>{problem}</b>,
        Lag: cellText(of['lag-ms'], 'ms'),
        Keys: copied !== undefined && `${countText(copied)} copied, ${cellText(queued, 'count')} wait`,
        Verification:
          check &&
          (check.state === 'waiting'
            ? 'waiting'
            : `${check.state}: ${countText(check.differing)} of ${countText(check.checked)} keys differ`),
      }}
    />
  );
}
