/**
 * The alerts, failovers, tasks and restarts of a cluster or of one node, newest first.
 */
import type { TimelineEvent } from '../../../src/platform/admin';
import { api } from '../../../src/platform/api';
import { printable } from '../../../src/parts/documents';
import { path } from '../../core/paths';
import { useResource } from '../../core/resources';
import { capitalized } from '../../core/words';
import { Block } from '../../parts/layout';
import { Loaded, Missing } from '../../parts/states';
import { Status, toneOf, type Tone } from '../../parts/status';
import { Table } from '../../parts/table';

const TONES: Readonly<Record<string, Tone>> = { firing: 'warning', crash: 'critical', promoted: 'good' };

export function Timeline({ name: cluster, node }: { name: string; node?: string }) {
  const addressOf = ({ id, kind }: TimelineEvent): string =>
    ({
      alert: '#/alerts',
      failover: path`#/clusters/${cluster}/failovers/${id}`,
      task: path`#/tasks/${id}`,
      restart: path`#/clusters/${cluster}/topology/${id}?show=log`,
    })[kind];
  return (
    <Block title="Timeline" note="alerts, failovers, tasks and restarts, newest first">
      <Loaded of={useResource(api('GET /clusters/{cluster}/timeline', { cluster, node, count: 500 }))}>
        {({ events, missing }) => (
          <>
            <Missing nodes={missing} />
            <Table
              name="timeline"
              rows={events}
              empty="Nothing has happened."
              columns={[
                { title: 'Time', unit: 'time', value: ({ atMs }) => atMs },
                { title: 'Kind', value: ({ kind }) => capitalized(kind), isOptional: true },
                {
                  title: 'What happened',
                  value: ({ text }) => text,
                  show: (event) => <a href={addressOf(event)}>{printable(event.text)}</a>,
                },
                {
                  title: 'State',
                  value: ({ state }) => state,
                  show: ({ state }) => <Status tone={TONES[state] ?? toneOf(state)}>{capitalized(state)}</Status>,
                },
                { title: 'Lasted', unit: 'ms', value: ({ durationMs }) => durationMs, isOptional: true },
              ]}
            />
          </>
        )}
      </Loaded>
    </Block>
  );
}
