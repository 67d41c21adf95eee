/**
 * Logging in and out, and the first account of a new admin.
 */
import { useState } from 'preact/hooks';
import { api } from '../../src/platform/api';
import { logoutReason, request, token } from '../core/api';
import { stored } from '../core/preferences';
import { SELDOM_MS, useResource } from '../core/resources';
import { useSending } from '../dialogs/sending';
import { Heading } from '../parts/layout';
import { Notice, Refused } from '../parts/states';

/** Of the token, if it comes from a login. */
const tokenId = stored<string>('token-id', '');

export function Login() {
  const setup = useResource(api('GET /setup'), SELDOM_MS);
  const [hasToken, setHasToken] = useState(false);
  const sending = useSending();
  const isFirst = setup.data?.isNeeded === true;
  const logIn = async (form: HTMLFormElement): Promise<void> => {
    const { name = '', password, secret = '' } = Object.fromEntries(new FormData(form)) as Record<string, string>;
    const body = { name: name.trim().toLowerCase(), password };
    const answer = hasToken
      ? { token: secret.trim(), id: '' }
      : await request(isFirst ? api('POST /setup', { ...body, token: secret.trim() }) : api('POST /login', body));
    [logoutReason.value, tokenId.value, token.value] = ['', answer.id, answer.token];
  };
  const title = isFirst ? 'Create the first account' : 'Log in';
  const refusal = sending.refusal ?? setup.refusal;
  return (
    <main class="login">
      <p class="brand">slotcache</p>
      <Heading title={title} />
      <form class="stack" onSubmit={sending.onSubmit(logIn)}>
        {logoutReason.value && (
          <Notice tone="warning" title="Logged out">
            {logoutReason.value}
          </Notice>
        )}
        {(isFirst || hasToken) && (
          <label>
            {isFirst ? 'Setup token' : 'Token'}
            <input name="secret" type="password" required autocomplete="off" pattern="\s*[!-~]+\s*" />
            <small>
              {isFirst ? 'It is in the file setup-token, in the directory of cache-admin.' : 'As in CACHECTL_TOKEN.'}
            </small>
          </label>
        )}
        {!hasToken && (
          <>
            <label>
              Name
              <input name="name" required autocomplete="username" autocapitalize="off" />
            </label>
            <label>
              Password
              <input
                name="password"
                type="password"
                required
                minLength={isFirst ? 10 : 1}
                autocomplete={isFirst ? 'new-password' : 'current-password'}
              />
              {isFirst && <small>At least 10 characters.</small>}
            </label>
          </>
        )}
        {refusal && <Refused refusal={refusal} />}
        <div class="buttons">
          {!isFirst && (
            <button type="button" class="link" onClick={() => setHasToken(!hasToken)}>
              Use a {hasToken ? 'password' : 'token'}
            </button>
          )}
          <button class="button primary" aria-disabled={sending.isBusy}>
            {title}
          </button>
        </div>
      </form>
    </main>
  );
}

export function LinkNeeded() {
  return (
    <main class="login">
      <p class="brand">slotcache</p>
      <Heading title="Open the link" />
      <p>
        Each start of <code>slotcache console</code> or <code>npm start</code> prints a new link. Open all of it, with
        its token.
      </p>
    </main>
  );
}

/**
 * A token that the user has pasted is only forgotten, because other programs may use it.
 * @param reason is given if the admin has ended the login already
 */
export function logOut(reason = ''): void {
  const id = tokenId.value;
  logoutReason.value = reason;
  if (id !== '' && reason === '')
    request(api('DELETE /tokens/{id}', { id })).catch(
      () => (logoutReason.value = 'The login could not be revoked. It ends within 12 hours.'),
    );
  [tokenId.value, token.value] = ['', ''];
}
