/**
 * Accounts and tokens.
 */
import type { AccountDescription } from '../../src/platform/admin';
import { api } from '../../src/platform/api';
import { changePassword, createToken, deleteAccount, revokeToken, setAccount, setPassword } from '../actions/access';
import type { Action } from '../actions/action';
import { useIdentity, useRole } from '../core/fleet';
import { useResource } from '../core/resources';
import { ActionButton } from '../dialogs/action-button';
import { Block, Heading } from '../parts/layout';
import { Loaded } from '../parts/states';
import { Table } from '../parts/table';

const ADD_ACCOUNT: Action = {
  ...setAccount,
  title: 'Add account',
  text: 'You set its password next.',
  followedBy: { ...setPassword, text: 'The account is added. Without a password, it can only use a token.' },
  unique: ['account', () => api('GET /accounts')],
};

export function Access() {
  const { hasPassword = true, name = '' } = useIdentity().data ?? {};
  return (
    <>
      <Heading title="Access">
        <ActionButton action={changePassword} fixed={{ account: name, ...(!hasPassword && { oldPassword: '' }) }} />
      </Heading>
      {useRole('auditor') && <Accounts own={name} />}
      <Block title="Tokens" tools={<ActionButton action={createToken} />}>
        <Loaded of={useResource(api('GET /tokens'))}>
          {(rows) => (
            <Table
              name="tokens"
              rows={rows}
              keyOf={({ id }) => id}
              columns={[
                { title: 'Account', value: ({ account }) => account },
                { title: 'Label', value: ({ label }) => label },
                { title: 'Id', unit: 'code', value: ({ id }) => id, isOptional: true },
                { title: 'Made', unit: 'time', value: ({ createdAtMs }) => createdAtMs, isOptional: true },
                { title: 'Expires', unit: 'time', value: ({ expiresAtMs }) => expiresAtMs },
                {
                  title: 'Actions',
                  show: ({ id }) => (
                    <ActionButton action={revokeToken} fixed={{ token: id }} kind="link">
                      Revoke
                    </ActionButton>
                  ),
                },
              ]}
            />
          )}
        </Loaded>
      </Block>
    </>
  );
}

function Accounts({ own }: { own: string }) {
  const actionsOf = ({ businesses, name: account, role }: AccountDescription) => (
    <>
      <ActionButton
        action={setAccount}
        fixed={{ account }}
        initial={{ role, businesses: businesses.join(' ') }}
        kind="link"
      >
        Change
      </ActionButton>
      {account !== own && <ActionButton action={setPassword} fixed={{ account }} kind="link" />}
      <ActionButton action={deleteAccount} fixed={{ account }} kind="link">
        Delete
      </ActionButton>
    </>
  );
  return (
    <Block title="Accounts" tools={<ActionButton action={ADD_ACCOUNT} />}>
      <Loaded of={useResource(api('GET /accounts'))}>
        {(rows) => (
          <Table
            name="accounts"
            rows={rows}
            keyOf={({ name }) => name}
            columns={[
              { title: 'Account', value: ({ name }) => name },
              { title: 'Role', value: ({ role }) => role },
              { title: 'Businesses', value: ({ businesses }) => businesses.join(', ') || 'all' },
              { title: 'Keys', value: ({ keys }) => keys },
              { title: 'Password', value: ({ hasPassword }) => (hasPassword ? 'set' : 'none'), isOptional: true },
              { title: 'Actions', show: actionsOf },
            ]}
          />
        )}
      </Loaded>
    </Block>
  );
}
