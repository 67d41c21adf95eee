/**
 * The slots of a cluster: their map, the selected ones, the share of each group, and the moves.
 */
import type { MigrationMove } from '../../../src/platform/admin';
import { api } from '../../../src/platform/api';
import { cellText, type Unit } from '../../../src/parts/documents';
import { drainGroup, moveSlots, rebalance, setSlotRules, weighGroup } from '../../actions/control';
import { runAnalysis } from '../../actions/insight';
import { request } from '../../core/api';
import { IS_SINGLE, ofAdmin } from '../../core/mode';
import { SELDOM_MS, useResource } from '../../core/resources';
import { choiceParam, param, setParam } from '../../core/router';
import { SLOT_COUNT, slotsText } from '../../core/slots';
import { distinct, sum } from '../../core/words';
import { ActionButton } from '../../dialogs/action-button';
import { useSending } from '../../dialogs/sending';
import { Age, Block, Choices, Facts } from '../../parts/layout';
import { groupColor } from '../../parts/meters';
import { Loaded, Missing, Refused } from '../../parts/states';
import { Table } from '../../parts/table';
import { MigrationView, useMigration } from './migration';
import { heatColor, SlotGrid, type Selection } from './slot-grid';
import type { TabProps } from './tab';

interface Figure {
  readonly title: string;
  readonly unit: Unit;
  readonly values: readonly number[] | null;
}

const VIEWS = { owner: 'Owner', requests: 'Requests', keys: 'Keys', ...(!IS_SINGLE && { bytes: 'Bytes' }) } as const;
const MAP_MS = 3000;
const TOP_SLOTS = 5;
const ALL_SLOTS = Array.from({ length: SLOT_COUNT }, (_, slot) => slot);

export function Slots({ cluster, name }: TabProps) {
  const map = useResource(api('GET /clusters/{cluster}/slots', { cluster: name }), MAP_MS);
  const { data: sizes } = useResource(ofAdmin(api('GET /clusters/{cluster}/slot-sizes', { cluster: name })), SELDOM_MS);
  const { data: migration } = useMigration(name);
  const view = choiceParam('show', Object.keys(VIEWS) as (keyof typeof VIEWS)[]);
  const open = (migration?.moves ?? []).filter(
    ({ state }) => state === 'queued' || state === 'copying' || state === 'held',
  );
  const moving = new Map(
    open.flatMap(({ slots, state, to }) => slots.map((slot) => [slot, { to, isQueued: state === 'queued' }])),
  );
  const selection = selectionOf(param('slots'));
  return (
    <Loaded of={map}>
      {({ keys, missing, owners: asked, requests, rules }) => {
        const owners = withArrivals(asked, migration?.moves ?? []);
        for (const [slot, { to }] of moving) if (owners[slot] === to) moving.delete(slot);
        const figures = {
          requests: { title: 'Requests/s', unit: 'count', values: requests },
          keys: { title: 'Keys', unit: 'count', values: keys },
          bytes: { title: 'Memory', unit: 'bytes', values: sizes?.bytes ?? null },
        } as const;
        const heat = view === 'owner' ? null : figures[view];
        const labelOf = (slot: number): string =>
          `slot ${slot}, ${owners[slot] === 0 ? 'no group' : `group ${owners[slot]}`}` +
          (moving.has(slot) ? `, moves to ${moving.get(slot)!.to}` : '') +
          (heat?.values ? `, ${heat.title} ${cellText(heat.values[slot], heat.unit)}` : '');
        return (
          <>
            <Missing nodes={missing} />
            <div class="columns">
              <div class="stack">
                <div class="buttons apart">
                  <Choices label="Colour by" name="show" of={VIEWS} />
                  <KeyFinder cluster={name} />
                </div>
                <SlotGrid
                  owners={owners}
                  heat={heat?.values ?? null}
                  moving={moving}
                  labelOf={labelOf}
                  selection={selection}
                  onSelect={({ anchor, focus }) => setParam('slots', `${anchor}-${focus}`)}
                />
                <MapLegend heat={heat} isMoving={moving.size > 0} />
                {view === 'bytes' && (
                  <p class="muted">
                    {sizes ? (
                      <>
                        From an analysis that is <Age sinceMs={sizes.atMs} /> old.
                      </>
                    ) : (
                      'The bytes come from an analysis, and there is none yet.'
                    )}{' '}
                    <ActionButton action={runAnalysis} fixed={{ cluster: name }} kind="link" />
                  </p>
                )}
              </div>
              <div class="blocks">
                <MigrationView cluster={name} isOfTask={cluster.task !== null} />
                <Shares
                  name={name}
                  owners={owners}
                  groups={cluster.nodes.map(({ group }) => group)}
                  figures={Object.values(figures)}
                />
                {heat?.values && <TopSlots figure={heat} owners={owners} />}
                <Selected name={name} owners={owners} selection={selection} figures={Object.values(figures)} />
                <Block
                  title="Slot rules"
                  tools={
                    <ActionButton
                      action={setSlotRules}
                      fixed={{ cluster: name }}
                      initial={{ rules: rules.join(' ') }}
                      kind="link"
                    />
                  }
                >
                  {rules.length === 0 ? (
                    <p class="muted">None. A key is in slot crc32(key) % 1024, or in that of its {'{tag}'}.</p>
                  ) : (
                    <code>{rules.join(' ')}</code>
                  )}
                </Block>
              </div>
            </div>
          </>
        );
      }}
    </Loaded>
  );
}

/** The moves are read more often than the map. */
function withArrivals(owners: readonly number[], moves: readonly MigrationMove[]): number[] {
  const now = [...owners];
  for (const { from, slots, to } of moves.filter(({ state }) => state === 'done'))
    for (const slot of slots) if (now[slot] === from) now[slot] = to;
  return now;
}

function selectionOf(text: string): Selection | null {
  const match = /^(\d+)(?:-(\d+))?$/.exec(text);
  const [anchor, focus] = [Number(match?.[1]), Number(match?.[2] ?? match?.[1])];
  return anchor < SLOT_COUNT && focus < SLOT_COUNT ? { anchor, focus } : null;
}

function KeyFinder({ cluster }: { cluster: string }) {
  const sending = useSending();
  const find = async (form: HTMLFormElement): Promise<void> => {
    const { slot } = await request(
      api('GET /clusters/{cluster}/slot-of', { cluster, key: new FormData(form).get('key') as string }),
    );
    setParam('slots', String(slot));
  };
  return (
    <form class="buttons" onSubmit={sending.onSubmit(find)}>
      <input name="key" size={14} aria-label="Key" placeholder="Key" required spellcheck={false} autocapitalize="off" />
      <button class="button">Find its slot</button>
      {sending.refusal && <Refused refusal={sending.refusal} />}
    </form>
  );
}

function MapLegend({ heat, isMoving }: { heat: Figure | null; isMoving: boolean }) {
  const hottest = Math.max(0, ...(heat?.values ?? []));
  return (
    <ul class="map-legend">
      {heat?.values == null ? (
        <li>{heat === null ? 'Numbers: the owner from there on' : 'Not measured yet; the colours are the groups.'}</li>
      ) : (
        <>
          <li>{heat.title} of a slot:</li>
          {(hottest === 0 ? [0] : [0, 0.1, 0.5, 1]).map((share) => (
            <li>
              <i style={{ '--fill': heatColor(share) }} /> {cellText(share * hottest, heat.unit)}
            </li>
          ))}
        </>
      )}
      {isMoving && (
        <li>
          <i class="moving" /> moves now
        </li>
      )}
      {isMoving && (
        <li>
          <i class="queued" /> will move
        </li>
      )}
    </ul>
  );
}

interface PartProps {
  name: string;
  owners: readonly number[];
  figures: readonly Figure[];
}

function totalOf({ values }: Figure, slots: readonly number[]): number | null {
  return values && sum(slots, (slot) => values[slot]);
}

function Shares({ figures, groups, name, owners }: PartProps & { groups: readonly number[] }) {
  const ids = distinct([...groups.filter((id) => id !== 0), ...owners]).sort((a, b) => a - b);
  const rows = ids.map((id) => ({ id, slots: ALL_SLOTS.filter((slot) => owners[slot] === id) }));
  const tools = [rebalance, weighGroup, drainGroup].map((action) => (
    <ActionButton action={action} fixed={{ cluster: name }} />
  ));
  return (
    <Block title="Groups" tools={tools}>
      <Table
        name="groups"
        isPlain
        shownAtFirst={16}
        rows={rows}
        columns={[
          {
            title: 'Group',
            value: ({ id }) => id,
            show: ({ id }) =>
              id === 0 ? (
                'none'
              ) : (
                <>
                  <i class="swatch" style={{ '--color': groupColor(id) }} />
                  {id}
                </>
              ),
          },
          { title: 'Slots', unit: 'count', value: ({ slots }) => slots.length },
          ...figures
            .filter(({ values }) => values !== null)
            .map((figure) => ({ ...figure, value: ({ slots }: (typeof rows)[number]) => totalOf(figure, slots) })),
        ]}
      />
    </Block>
  );
}

function TopSlots({ figure, owners }: { figure: Figure; owners: readonly number[] }) {
  const values = figure.values!;
  const top = ALL_SLOTS.filter((slot) => values[slot] > 0).sort((a, b) => values[b] - values[a]);
  const select = (slot: number) => (
    <button type="button" class="link" onClick={() => setParam('slots', String(slot))}>
      {slot}
    </button>
  );
  return (
    <Block title="Highest slots">
      <Table
        name="highest slots"
        isPlain
        rows={top.slice(0, TOP_SLOTS)}
        keyOf={(slot) => slot}
        columns={[
          { title: 'Slot', value: (slot) => slot, show: select },
          { title: 'Group', value: (slot) => owners[slot] },
          { title: figure.title, unit: figure.unit, value: (slot) => values[slot], hasBar: true },
        ]}
      />
    </Block>
  );
}

function Selected({ figures, name, owners, selection }: PartProps & { selection: Selection | null }) {
  if (selection === null)
    return (
      <p class="panel muted">
        Select slots to see their figures or to move them: click, drag, or use the arrow keys and Shift.
      </p>
    );
  const [first, last] = [selection.anchor, selection.focus].sort((a, b) => a - b);
  const slots = ALL_SLOTS.slice(first, last + 1);
  const totals = figures.flatMap((figure) =>
    figure.values === null ? [] : [[figure.title, cellText(totalOf(figure, slots), figure.unit)] as const],
  );
  return (
    <div class="panel">
      <Block
        title={`${first === last ? 'Slot' : 'Slots'} ${slotsText(slots)}`}
        tools={<ActionButton action={moveSlots} fixed={{ cluster: name, slots: slotsText(slots) }} />}
      >
        <Facts
          of={{
            Group: distinct(slots.map((slot) => owners[slot] || 'none')).join(', '),
            ...Object.fromEntries(totals),
          }}
        />
      </Block>
    </div>
  );
}
