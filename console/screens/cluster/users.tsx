/**
 * Who can log in at a cluster: the URL for applications, the internal secret, and the users of the proxies.
 */
import type { UserDescription } from '../../../src/platform/admin';
import { api } from '../../../src/platform/api';
import type { Action } from '../../actions/action';
import { addRules } from '../../actions/clients';
import { showUrl } from '../../actions/clusters';
import { deleteUser, retirePassword, rotatePassword, rotateSecret, setUser } from '../../actions/credentials';
import { SELDOM_MS, useResource } from '../../core/resources';
import { fullTime } from '../../core/time';
import { ActionButton } from '../../dialogs/action-button';
import { Block } from '../../parts/layout';
import { Loaded, Notice } from '../../parts/states';
import { Table } from '../../parts/table';
import type { TabProps } from './tab';

const ADD_USER: Action = {
  ...setUser,
  title: 'Add user',
  text: 'A user of the proxies needs access and a password.',
  unique: ['name', ({ cluster }) => api('GET /clusters/{cluster}/users', { cluster })],
};

export function Users({ cluster: { task }, name: cluster }: TabProps) {
  const fixed = { cluster };
  const { data } = useResource(api('GET /clusters/{cluster}/credentials', fixed));
  const passwordTools = (
    <>
      <ActionButton action={showUrl} fixed={fixed} />
      <ActionButton action={rotatePassword} fixed={fixed} />
    </>
  );
  return (
    <>
      {data?.isUrlOff && (
        <Notice tone="warning" title="The URL does not log in">
          The user default is off, or has another password.
        </Notice>
      )}
      {data?.hasTwoSecrets && task === null && (
        <Notice tone="warning" title="Two secrets work">
          A rotation was abandoned. Rotate the secret again.
        </Notice>
      )}
      {data?.formerPasswords.map(({ endsAtMs }) => (
        <Notice
          tone="active"
          title="An old password still works"
          action={<ActionButton action={retirePassword} fixed={fixed} />}
        >
          Give all applications the new URL before {fullTime(endsAtMs)}.
        </Notice>
      ))}
      <OldLogins cluster={cluster} />
      <Block title="Password for applications" tools={passwordTools}>
        <p class="muted">The URL logs in as the user default. After a rotation, both passwords work for a while.</p>
      </Block>
      <UserList cluster={cluster} />
      <Block title="Internal secret" tools={<ActionButton action={rotateSecret} fixed={fixed} />}>
        <p class="muted">
          The nodes and the admin log in with it. It is never shown, and clients do not notice its rotation.
        </p>
      </Block>
    </>
  );
}

function OldLogins({ cluster }: { cluster: string }) {
  const { data } = useResource(api('GET /clusters/{cluster}/clients', { cluster }), SELDOM_MS);
  if (!data?.oldPasswords) return null;
  const shown = data.clients.filter(({ hasOldPassword }) => hasOldPassword).slice(0, 10);
  return (
    <Notice tone="warning" title={`Clients that use an earlier password: ${data.oldPasswords}`}>
      {shown
        .map(({ address, library, name, user }) => [user, address, name, library].filter(Boolean).join(' '))
        .join('; ')}
    </Notice>
  );
}

function UserList({ cluster }: { cluster: string }) {
  const actionsOf = ({ name }: UserDescription) =>
    Object.entries({ Change: setUser, 'Add rules': addRules, ...(name !== 'default' && { Delete: deleteUser }) }).map(
      ([text, action]) => (
        <ActionButton action={action} fixed={{ cluster, name }} kind="link">
          {text}
        </ActionButton>
      ),
    );
  const add = (
    <ActionButton action={ADD_USER} fixed={{ cluster }} initial={{ access: 'write', keys: '*', channels: '*' }} />
  );
  return (
    <Block title="Users" tools={add}>
      <Loaded of={useResource(api('GET /clusters/{cluster}/users', { cluster }))}>
        {(rows) => (
          <Table
            name="users"
            isPlain
            rows={rows}
            empty="There is only the user default."
            columns={[
              { title: 'User', value: ({ name }) => name },
              {
                title: 'Access',
                value: ({ access, rules }) =>
                  access === 'custom'
                    ? rules.replace(/^.*? (?=[+-]@all)/, '')
                    : access.replace('full', 'full, but no administering'),
              },
              { title: 'Keys', unit: 'code', value: ({ keys }) => keys },
              { title: 'Channels', unit: 'code', value: ({ channels }) => channels, isOptional: true },
              {
                title: 'Passwords',
                value: ({ passwordCount }) => String(passwordCount ?? 'not needed'),
                isOptional: true,
              },
              { title: 'Actions', show: actionsOf },
            ]}
          />
        )}
      </Loaded>
    </Block>
  );
}
