/**
 * The progress of moving slots: how far, how fast, how long, and why it waits.
 */
import type { Migration } from '../../../src/platform/admin';
import { api } from '../../../src/platform/api';
import { bytesText, countText, percentText } from '../../../src/parts/documents';
import { cancelMoves, pauseMoves, resumeMoves, setSetting } from '../../actions/control';
import { OFTEN_MS, useResource } from '../../core/resources';
import { slotsText } from '../../core/slots';
import { ageText } from '../../core/time';
import { sentence } from '../../core/words';
import { ActionButton } from '../../dialogs/action-button';
import { Block, Facts } from '../../parts/layout';
import { Bar, Meter } from '../../parts/meters';
import { Loaded } from '../../parts/states';
import { State } from '../../parts/status';
import { Table } from '../../parts/table';

interface Props {
  cluster: string;
  /** Then the task is rolled back, instead of cancelling its moves. */
  isOfTask: boolean;
}

const HOLD_ADVICE =
  'A hand-over holds commands for its slots back, and is put off if that takes too long. Look for a busy or unreachable node under Topology, or raise move-hold-ms below.';

export const useMigration = (cluster: string) =>
  useResource(api('GET /clusters/{cluster}/migration', { cluster }), OFTEN_MS);

/** Nothing unless slots move. */
export function MigrationView(props: Props) {
  const migration = useMigration(props.cluster);
  return migration.data ? <Loaded of={migration}>{(data) => <Progress {...props} migration={data!} />}</Loaded> : null;
}

function Progress({ cluster, isOfTask, migration }: Props & { migration: Migration }) {
  const {
    bytesMoved,
    bytesPerSecond,
    bytesTotal,
    keysMoved,
    keysPerSecond,
    leftMs,
    limits,
    moves,
    reason,
    share,
    slotsDone,
    slotsTotal,
    state,
  } = migration;
  const isRunning = state === 'running';
  const left = !isRunning ? '' : leftMs === null ? 'calculating the time left' : `about ${ageText(leftMs)} left`;
  const fixed = { cluster };
  return (
    <Block title="Moving slots" note={<State of={state} />}>
      <div class="stack">
        <div>
          <p class="headline">
            <b>{percentText(share)}</b> {left}
          </p>
          <Bar kind="progress" share={share} />
        </div>
        <Facts
          of={{
            [isRunning ? 'Why slowed' : 'Why it waits']: reason && <b>{sentence(reason)}</b>,
            'What to do': /was released|lags by/.test(reason) && HOLD_ADVICE,
            Moved: `${slotsDone} of ${slotsTotal} slots, ${countText(keysMoved)} keys, about ${bytesText(bytesMoved)} of ${bytesText(bytesTotal)}`,
            Rate: isRunning && `${countText(keysPerSecond)} keys and ${bytesText(bytesPerSecond)} per second`,
            Limits: Object.entries(limits).map(([name, value]) => (
              <ActionButton
                action={setSetting}
                fixed={{ cluster, name }}
                initial={{ value: String(value) }}
                kind="link"
              >
                {`${name} ${value}`}
              </ActionButton>
            )),
          }}
        />
        <div class="buttons start">
          <ActionButton action={state === 'paused' ? resumeMoves : pauseMoves} fixed={fixed} />
          {!isOfTask && <ActionButton action={cancelMoves} fixed={{ cluster, move: 'all' }} />}
        </div>
        <Table
          name="moves"
          isPlain
          shownAtFirst={6}
          empty={null}
          rows={moves.filter((move) => move.state === 'copying' || move.state === 'held' || move.state === 'failed')}
          columns={[
            { title: 'Slots', unit: 'code', value: ({ slots }) => slotsText(slots) },
            { title: 'Groups', value: ({ from, to }) => `${from} → ${to}` },
            { title: 'State', value: (move) => move.reason || move.state },
            {
              title: 'Copied',
              unit: 'share',
              value: (move) => move.share,
              show: (move) => <Meter kind="progress" share={move.share} />,
            },
          ]}
        />
      </div>
    </Block>
  );
}
