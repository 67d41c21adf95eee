/**
 * The pure parts of a task: its state machine, and the nodes and steps of a change.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { nodesOf, type ClusterSpec, type NodeRecord } from '../../../src/platform/admin/clusters/records';
import { DEFAULT_SPEC } from '../../../src/platform/admin/clusters/spec';
import { NO_NODES } from '../../../src/platform/admin/plans/planner';
import { stepsOfChange } from '../../../src/platform/admin/plans/sequence';
import { groupsOf, shapeOf, type NewNode } from '../../../src/platform/admin/plans/shape';
import { advance, isOpen, nextStepOf, whyNot, type Task } from '../../../src/platform/admin/tasks/machine';
import { rounds } from '../../rounds';

test('under any failures and requests, steps run in order and once, and are undone in reverse', async () => {
  const reversibilities = fc.array(fc.constantFrom('free', 'free', 'free', 'costly', 'final'), { maxLength: 6 });
  const happenings = fc.array(fc.constantFrom('works', 'works', 'fails', 'crash', 'cancelled', 'retried'), {
    maxLength: 30,
  });
  await fc.assert(
    fc.property(reversibilities, happenings, (kinds, script) => {
      const steps = kinds.map(
        (reversibility) => ({ state: 'pending', reversibility, beganAtMs: 0, endedAtMs: 0 }) as const,
      );
      const facts = { id: 't', cluster: 'c', createdBy: '', createdAtMs: 0, endedAtMs: 0, retries: 0, errors: [] };
      let task: Task = { ...facts, steps, state: 'running', isBackwards: false };
      const [begun, done, undone] = [new Set<number>(), [] as number[], [] as number[]];
      for (let i = 0; isOpen(task); i++) {
        const happening = script[i] ?? (task.state === 'failed' ? 'retried' : 'works');
        const step = nextStepOf(task);
        if (happening === 'cancelled' || happening === 'retried') {
          if (whyNot(task, happening) === null) task = advance(task, { is: happening, reason: '' }, i);
        } else if (task.state !== 'failed' && step < 0) {
          task = advance(task, { is: 'finished' }, i);
        } else if (task.state !== 'failed') {
          task = advance(task, { is: 'began', step }, i);
          begun.add(step);
          if (happening === 'works') (task.isBackwards ? undone : done).push(step);
          if (happening !== 'crash')
            task = advance(task, happening === 'works' ? { is: 'ended', step } : { is: 'failed', reason: '' }, i);
        }
      }
      expect(done).toEqual([...kinds.keys()].slice(0, task.state === 'succeeded' ? Infinity : done.length));
      expect(undone).toEqual(task.state === 'succeeded' ? [] : [...begun].reverse());
      expect(undone.map((step) => kinds[step])).not.toContain('final');
    }),
    { numRuns: rounds(200, 1000) },
  );
});

const specs = fc
  .record({
    groups: fc.integer({ min: 1, max: 4 }),
    replicas: fc.integer({ min: 0, max: 2 }),
    proxies: fc.integer({ min: 1, max: 3 }),
    balancers: fc.integer({ min: 0, max: 2 }),
    maxmemory: fc.constantFrom(2 ** 26, 2 ** 27),
  })
  .map((size): ClusterSpec => ({ ...DEFAULT_SPEC, name: 'c', ...size }));

const recordOf = (node: NewNode): NodeRecord => ({
  ...node,
  host: 'h',
  zone: 'abc'[node.number % 3],
  address: '',
  port: 0,
});

test('the steps lead from any cluster to any spec, and no group or kind ever has too few nodes', async () => {
  await fc.assert(
    fc.property(specs, specs, fc.array(fc.nat(), { maxLength: 3 }), (before, spec, picks) => {
      const first = shapeOf(NO_NODES, before, { masters: [], moving: [], down: [] }).wanted;
      const nodes = first.map(recordOf);
      const masters = first.filter(({ isMaster }) => isMaster).map(({ id }) => id);
      const moving = picks.map((pick) => nodes[pick % nodes.length].id);
      const lastNumbers = { config: 50, server: 50, proxy: 50, balancer: 50 };
      const shape = shapeOf({ nodes, lastNumbers }, spec, { masters, moving, down: [] });
      const transfers = before.groups === spec.groups ? [] : [{ slots: '0', from: 1, to: 2 }];
      let running = nodes;
      let hasMoved = false;
      const countOf = (kind: NodeRecord['kind'], group = 0): number =>
        nodesOf({ nodes: running }, kind).filter((node) => node.group === group).length;
      for (const step of stepsOfChange({ before, spec, nodes, masters, shape, transfers, modes: [] })) {
        if (step.does === 'start')
          running = [...running, ...shape.wanted.filter(({ id }) => step.nodes.includes(id)).map(recordOf)];
        if (step.does === 'remove') running = running.filter(({ id }) => !step.nodes.includes(id));
        if (step.does === 'retire') running = running.filter(({ id }) => id !== step.node);
        hasMoved ||= step.does === 'move-slots';
        expect(countOf('config')).toBeGreaterThanOrEqual(3);
        expect(countOf('proxy')).toBeGreaterThanOrEqual(Math.min(before.proxies, spec.proxies));
        for (const group of groupsOf(nodes).slice(0, hasMoved ? spec.groups : Infinity))
          expect(countOf('server', group)).toBeGreaterThan(Math.min(before.replicas, spec.replicas));
      }
      expect(groupsOf(running).map((group) => countOf('server', group))).toEqual(
        Array(spec.groups).fill(spec.replicas + 1),
      );
      expect([countOf('config'), countOf('proxy'), countOf('balancer')]).toEqual([3, spec.proxies, spec.balancers]);
      expect(running.filter(({ id }) => moving.includes(id))).toEqual([]);
    }),
    { numRuns: rounds(60, 300) },
  );
});
