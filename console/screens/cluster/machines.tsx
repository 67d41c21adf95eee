/**
 * The machines of a single cluster, each with its nodes.
 */
import { useState } from 'preact/hooks';
import { path } from '../../core/paths';
import { byName, distinct, shortNode } from '../../core/words';
import { Block } from '../../parts/layout';
import { groupColor } from '../../parts/meters';
import { State, Status, toneOf } from '../../parts/status';
import { Table } from '../../parts/table';
import { nodeName } from '../../parts/zones';
import { troubleOf, type Node, type TabProps } from './tab';

export function Machines({ cluster: { machines = [], nodes }, name }: TabProps) {
  const chipOf = useChips(name);
  const rows = distinct([...machines, ...nodes].map(({ host }) => host))
    .sort(byName)
    .map((host) => ({ ...machines.find((each) => each.host === host), host }));
  return (
    <Block title="Machines">
      <Table
        name="machines"
        isPlain
        shownAtFirst={16}
        rows={rows}
        columns={[
          { title: 'Machine', value: ({ host }) => shortNode(`${host}:`).slice(0, -1) },
          {
            title: 'State',
            show: ({ health, state }) => health && <State of={state && state !== 'active' ? state : health} />,
          },
          {
            title: 'Runs',
            show: ({ host }) => <div class="chips">{nodes.filter((node) => node.host === host).map(chipOf)}</div>,
          },
          {
            title: 'May stop',
            value: ({ obstacle }) => (obstacle === '' ? 'yes' : obstacle && `no: ${obstacle}`),
            isOptional: true,
          },
          { title: 'Version', value: ({ release }) => release, isOptional: true },
        ]}
      />
    </Block>
  );
}

/** Returns what draws a node. Pointing at one marks the others of its group. */
export function useChips(name: string) {
  const [pointed, setPointed] = useState<Node | null>(null);
  return (node: Node) => {
    const trouble = troubleOf(node);
    const isRelated = pointed?.kind === node.kind && pointed.group === node.group;
    const [point, leave] = [() => setPointed(node), () => setPointed(null)];
    return (
      <a
        class={`chip ${node.kind} ${node.role} ${isRelated ? 'related' : ''}`}
        style={{ '--color': groupColor(node.group) }}
        href={path`#/clusters/${name}/topology/${node.id}`}
        onPointerEnter={point}
        onFocus={point}
        onPointerLeave={leave}
        onBlur={leave}
      >
        {nodeName(node, node.role)} {trouble && <Status tone={toneOf(trouble)}>{trouble}</Status>}
      </a>
    );
  };
}
