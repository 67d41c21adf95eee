/**
 * The control plane of a cluster: its config servers, what they have decided, and their settings.
 */
import type { ComponentChildren } from 'preact';
import type { AnswerOf, StatusReply } from '../../../src/platform/admin';
import { api, controlRead, type ControlReplies } from '../../../src/platform/api';
import { eventSentence, printable } from '../../../src/parts/documents';
import type { Action } from '../../actions/action';
import { removeProxy, sendWords, setSetting, transferLeadership } from '../../actions/control';
import { setAnySetting } from '../../actions/single';
import { deletionOf } from '../../core/deletions';
import { IS_SINGLE } from '../../core/mode';
import { SELDOM_MS, useResource } from '../../core/resources';
import { counted, shortNode } from '../../core/words';
import { ActionButton } from '../../dialogs/action-button';
import { Advice } from '../../parts/advice';
import { Block, KeyFigures } from '../../parts/layout';
import { Loaded, Refused } from '../../parts/states';
import { State, Status } from '../../parts/status';
import { Table } from '../../parts/table';
import { Databases } from './databases';
import { NodeLink, type TabProps } from './tab';
import { EventUndo } from './undo';

function Reply<Command extends keyof ControlReplies>({
  children,
  cluster,
  words,
}: {
  cluster: string;
  words: Command;
  children: (reply: ControlReplies[Command]) => ComponentChildren;
}) {
  return <Loaded of={useResource(controlRead(cluster, words))}>{({ reply }) => children(reply)}</Loaded>;
}

export function ControlPlane({ cluster: { nodes }, name: cluster }: TabProps) {
  const { refusal } = useResource(controlRead(cluster, 'STATUS'));
  const stateOf = (id: number): string =>
    nodes.find(({ kind, number }) => kind === 'config' && number === id)?.state ?? 'unknown';
  const toleranceOf = ({ voters }: StatusReply): number =>
    voters.filter((id) => stateOf(id) === 'running').length - (Math.floor(voters.length / 2) + 1);
  if (refusal?.code === 'unavailable')
    return (
      <>
        <Refused refusal={refusal} />
        <p>
          Without a majority of the config servers, no group can fail over. Look at{' '}
          {nodes
            .filter(({ kind }) => kind === 'config')
            .map(({ host, id, state }) => (
              <>
                <NodeLink cluster={cluster} id={id} /> ({state} on {host}){' '}
              </>
            ))}
        </p>
      </>
    );
  return (
    <>
      <Reply cluster={cluster} words="STATUS">
        {(status) => (
          <KeyFigures
            of={[
              [
                Math.max(0, toleranceOf(status)),
                `more of the ${counted(status.voters.length, 'config server')} may fail`,
              ],
              [status.leader === 0 ? 'None' : `config-${status.leader}`, `is the leader, in term ${status.term}`],
              [`${status.serving} of ${status.groups}`, 'groups serve'],
              [status.version, 'is the version of the view'],
            ]}
          />
        )}
      </Reply>
      <div class="columns">
        <div class="blocks">
          <Block
            title="Config servers"
            tools={
              <ActionButton action={sendWords} fixed={{ cluster }}>
                Send command
              </ActionButton>
            }
          >
            <Reply cluster={cluster} words="CONFIG LIST">
              {(rows) => (
                <Table
                  name="config servers"
                  isPlain
                  rows={rows}
                  columns={[
                    { title: 'Node', value: ({ id }) => `config-${id}` },
                    {
                      title: 'Role',
                      value: ({ role }) => role,
                      show: ({ id, role }) => (stateOf(id) === 'running' ? role : <State of={stateOf(id)} />),
                    },
                    { title: 'Zone', value: ({ zone }) => zone },
                    { title: 'Address', unit: 'code', value: ({ address }) => address, isOptional: true },
                    {
                      title: 'Actions',
                      show: ({ id, role }) =>
                        role === 'voter' && (
                          <ActionButton action={transferLeadership} fixed={{ cluster, id: String(id) }} kind="link" />
                        ),
                    },
                  ]}
                />
              )}
            </Reply>
          </Block>
          <Proxies cluster={cluster} />
          <Databases cluster={cluster} />
        </div>
        <div class="blocks">
          <Settings cluster={cluster} />
        </div>
      </div>
      <Events cluster={cluster} />
    </>
  );
}

function Proxies({ cluster }: { cluster: string }) {
  return (
    <Block title="Proxies" note="one that has had no lease for ten minutes is removed">
      <Reply cluster={cluster} words="PROXY LIST">
        {(rows) => (
          <Table
            name="proxies"
            isPlain
            rows={rows}
            columns={[
              { title: 'Address', unit: 'code', value: ({ id }) => id },
              { title: 'Zone', value: ({ zone }) => zone },
              { title: 'View', value: ({ version }) => version },
              {
                title: 'Lease',
                value: (row) => row['lease-left-ms'],
                show: (row) =>
                  row['lease-left-ms'] > 0 && !row.problem ? (
                    'valid'
                  ) : (
                    <Status tone="warning">{row.problem || 'none'}</Status>
                  ),
              },
              {
                title: 'Actions',
                show: (row) =>
                  row['lease-left-ms'] <= 0 && (
                    <ActionButton action={removeProxy} fixed={{ cluster, address: row.id }} kind="link" />
                  ),
              },
            ]}
          />
        )}
      </Reply>
    </Block>
  );
}

function Settings({ cluster }: { cluster: string }) {
  const effective = useResource(IS_SINGLE ? api('GET /settings') : null, SELDOM_MS);
  return IS_SINGLE ? (
    <Block title="Settings" note="most defaults of data nodes and proxies are left out">
      <Loaded of={effective}>{(rows) => <SettingTable cluster={cluster} rows={rows} />}</Loaded>
    </Block>
  ) : (
    <Block title="Settings">
      <Reply cluster={cluster} words="SETTINGS">
        {(all) => (
          <SettingTable
            cluster={cluster}
            rows={Object.entries(all).map(([name, value]) => ({ name, value: String(value) }))}
          />
        )}
      </Reply>
    </Block>
  );
}

/** The admin knows only the names and values of the cluster's own settings. */
type Setting = { name: string; value: string } & Partial<AnswerOf<'GET /settings'>[number]>;

function SettingTable({ cluster, rows }: { cluster: string; rows: readonly Setting[] }) {
  const { data: meanings } = useResource(api('GET /cluster-settings'), SELDOM_MS);
  const ownerOf = ({ of, only = [] }: Setting): string =>
    only.length > 0 ? `Only of ${only.map(shortNode).join(', ')}.` : `Of the ${of}.`;
  return (
    <Table
      name="settings"
      isPlain
      rows={rows.filter(({ name, of }) => of !== undefined || meanings?.[name] !== undefined)}
      columns={[
        {
          title: 'Setting',
          value: ({ name }) => name,
          show: (row) => (
            <>
              <code>{row.name}</code>
              <small>
                {(row.of ?? 'cluster') === 'cluster' ? <Advice of={meanings?.[row.name]?.does ?? ''} /> : ownerOf(row)}
              </small>
            </>
          ),
        },
        { title: 'Value', unit: 'code', value: ({ value }) => value || '""' },
        ...(IS_SINGLE ? [{ title: 'Source', value: ({ source }: Setting) => source }] : []),
        {
          title: 'Actions',
          show: ({ choices, name, of = 'cluster', value }) => (
            <ActionButton
              action={of === 'cluster' ? setSetting : withChoices(choices)}
              fixed={{ cluster, name, server: of === 'data nodes' ? 'yes' : '', proxy: of === 'proxies' ? 'yes' : '' }}
              initial={{ value }}
              kind="link"
            >
              Change
            </ActionButton>
          ),
        },
      ]}
    />
  );
}

function withChoices(choices: readonly string[] | undefined): Action {
  const fields = setAnySetting.fields.map((field) =>
    field.name === 'value' && choices ? { ...field, choices } : field,
  );
  return { ...setAnySetting, fields };
}

function Events({ cluster }: { cluster: string }) {
  return (
    <Block title="Events">
      <Reply cluster={cluster} words="EVENTS 100">
        {(rows) => (
          <Table
            name="events"
            rows={rows}
            shownAtFirst={10}
            columns={[
              { title: 'Time', unit: 'time', value: (row) => row['at-ms'] },
              { title: 'Event', value: ({ text }) => eventSentence(text) },
              { title: 'By', value: ({ by }) => printable(by) },
              {
                title: 'Actions',
                show({ text }) {
                  const values = deletionOf(text)?.undo;
                  return values && <EventUndo cluster={cluster} values={values} />;
                },
              },
            ]}
          />
        )}
      </Reply>
    </Block>
  );
}
