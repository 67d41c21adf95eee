/**
 * The dialog of an action: its fields and its command, then perhaps a review, then perhaps a result.
 */
import { useEffect, useState } from 'preact/hooks';
import { api, type ApiRequest } from '../../src/platform/api';
import { completed, wordsOf, type Action, type Values } from '../actions/action';
import { commandLine } from '../actions/command';
import { Refusal, request, transfer } from '../core/api';
import { rightText, useRole } from '../core/fleet';
import { IS_SINGLE, SINGLE_NAME } from '../core/mode';
import { refreshResources } from '../core/resources';
import { go } from '../core/router';
import { capitalized, distinct } from '../core/words';
import { Copyable } from '../parts/layout';
import { Modal } from '../parts/modal';
import { Loading, Notice, Refused } from '../parts/states';
import { keptScans } from '../screens/cluster/key-scans';
import { announce } from '../shell/announcements';
import { logOut } from '../shell/login';
import { opening, type Opening } from './action-button';
import { Fields } from './fields';
import { REVIEWS, type Review } from './reviews';
import { readingPause, useSending } from './sending';

export function ActionDialog({ action, fixed: given = {}, initial = {} }: Opening) {
  const fixed: Values = IS_SINGLE ? { ...given, cluster: SINGLE_NAME } : given;
  const { confirm, role = 'operator' } = action;
  const isAllowed = useRole(role);
  const [entered, setEntered] = useState<Partial<Values>>(initial);
  const [review, setReview] = useState<Review | null>(null);
  const [result, setResult] = useState<string | null>(null);
  const sending = useSending();
  const values = completed(action, { ...entered, ...fixed });
  const fields = action.fields.filter(({ name }) => !(name in fixed));
  const isFinal = action.review === undefined || review !== null;
  const close = (): void => void (opening.peek()?.action === action && (opening.value = null));

  const plan = async (): Promise<void> => {
    const sent = action.request(values);
    setReview(REVIEWS[action.review!]((await request(sent)) as never, sent, values));
    await readingPause();
  };
  const change = async (sent: ApiRequest): Promise<void> => {
    const file = document.querySelector<HTMLInputElement>('dialog [type=file]')?.files?.[0];
    await refuseTakenName(action, values);
    await refuseUnknownBusiness(values);
    const answer = await request(sent);
    if (action.logoutText !== undefined) return logOut(action.logoutText);
    if (action.followedBy !== undefined) opening.value = { action: action.followedBy, fixed: values };
    if (action.isTransfer) await transfer(answer as { path: string }, file);
    refreshResources();
    keptScans.clear();
    if (action.result !== undefined) return setResult(action.result(answer));
    const next = (action.next ?? review?.next)?.(answer, values);
    if (next !== undefined) go(next);
    else if (!action.endsLater) announce(`${action.title}: ${action.isTransfer && !file ? 'started' : 'done'}`);
    if (action.success !== undefined) announce(action.success);
    close();
  };
  const back = (): void => {
    setReview(null);
    sending.clear();
  };
  useEffect(() => void (isAllowed && !isFinal && fields.length === 0 && sending.run(plan)), []);

  const subject = action.fields.flatMap(({ kind, label, name }) =>
    fixed[name] && kind !== 'check' && !(IS_SINGLE && name === 'cluster')
      ? [`${label.toLowerCase()} ${fixed[name]}`]
      : [],
  );
  const submit = sending.onSubmit(() => (isFinal ? change(review?.request ?? action.request(values)) : plan()));
  return (
    <Modal title={action.title} kind={review?.isWide ? 'wide' : undefined} onClose={close}>
      <form onSubmit={submit} aria-busy={sending.isBusy}>
        {subject.length > 0 && <p class="subject">{subject.join(', ')}</p>}
        {review === null && <p>{action.text}</p>}
        {!isAllowed && (
          <Notice tone="warning" title="Not allowed">
            This needs {rightText(role)}. {!IS_SINGLE && 'An admin can give it to you.'}
          </Notice>
        )}
        {result !== null ? (
          <Copyable text={result} />
        ) : (
          (review?.view ?? <Fields fields={fields} values={entered} onChange={setEntered} />)
        )}
        {sending.isBusy && !isFinal && <Loading />}
        <div class="decision">
          {isFinal && confirm !== undefined && values[confirm] !== '' && result === null && (
            <Confirmation text={values[confirm]} />
          )}
          {sending.refusal && <Refused refusal={withLabels(sending.refusal, action)} />}
          {result === null && !(IS_SINGLE && role === 'write-keys') && <Command line={commandLine(action, values)} />}
          <div class="buttons">
            {review !== null && fields.length > 0 && (
              <button type="button" class="button" onClick={back}>
                Back
              </button>
            )}
            <button type="button" class="button" onClick={close}>
              {result === null && !sending.isBusy ? 'Cancel' : 'Close'}
            </button>
            {result === null && review?.request !== null && (
              <button
                class={`button ${isFinal && confirm ? 'dangerous' : 'primary'}`}
                disabled={!isAllowed}
                aria-disabled={sending.isBusy}
              >
                {sending.isBusy ? 'Waiting …' : isFinal ? (review?.button ?? action.title) : 'Show plan'}
              </button>
            )}
          </div>
        </div>
      </form>
    </Modal>
  );
}

async function refuseTakenName({ unique }: Action, values: Values): Promise<void> {
  if (unique === undefined) return;
  const [field, list] = unique;
  if ((await request(list(values))).some(({ name }) => name === values[field]))
    throw new Refusal('conflict', `'${values[field]}' exists already. Choose another name, or change it in the list`);
}

/** The API takes any name, because a program may add the hosts later. In a form, an unknown one is a typing error. */
async function refuseUnknownBusiness({ businesses = '' }: Values): Promise<void> {
  if (businesses === '') return;
  const known = distinct((await request(api('GET /hosts'))).map(({ business }) => business));
  const unknown = wordsOf(businesses).find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new Refusal('invalid', `no host has the business '${unknown}'; there are ${known.join(', ') || 'none'}`);
}

/** The API begins each reason with the path of its field, such as `matchers.0`. */
function withLabels(refusal: Refusal, { fields }: Action): Refusal {
  if (refusal.code !== 'invalid') return refusal;
  const message = refusal.message.replace(/(?<=^|; )([a-z][\w-]*?)(?:Ms)?(?:\.[\w-]+)*: /g, (_, given: string) => {
    const field = fields.find(({ name }) => [name, `${name}s`].includes(given));
    return `${field?.label ?? capitalized(given)}: `;
  });
  return new Refusal(refusal.code, message, refusal.hints);
}

function Confirmation({ text }: { text: string }) {
  return (
    <label class="confirmation">
      <span>
        Type <code>{text}</code> to confirm
      </span>
      <input required autocomplete="off" autocapitalize="off" pattern={text.replace(/[\\^$.*+?()[\]{}|/]/g, '\\$&')} />
    </label>
  );
}

export function Command({ line }: { line: string }) {
  return (
    <div class="command">
      <span class="muted">The same in a shell</span>
      <Copyable text={line} />
    </div>
  );
}
