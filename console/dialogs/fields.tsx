/**
 * The inputs for the fields of an action.
 */
import { useId, useState } from 'preact/hooks';
import { api } from '../../src/platform/api';
import { timeText } from '../../src/parts/documents';
import type { Field, Values } from '../actions/action';
import { timeZone } from '../core/preferences';
import { useResource } from '../core/resources';
import { fullTime } from '../core/time';
import { byName, sentence } from '../core/words';

interface Props {
  fields: readonly Field[];
  values: Partial<Values>;
  /** What is wrong, by the name of the field. */
  mistakes?: Partial<Values>;
  onChange: (values: Partial<Values>) => void;
}

interface InputProps {
  field: Field;
  value: string;
  mistake: string | undefined;
  onValue: (value: string) => void;
}

export function Fields({ fields, mistakes, onChange, values }: Props) {
  return (
    <div class="fields">
      {fields.map((field) => (
        <Input
          key={field.name}
          field={field}
          value={values[field.name] ?? ''}
          mistake={mistakes?.[field.name]}
          onValue={(value) => onChange({ ...values, [field.name]: value })}
        />
      ))}
    </div>
  );
}

function Input(props: InputProps) {
  const { field, mistake, onValue, value } = props;
  const { hint, isRequired = false, kind, label, name, place, placeholder = '' } = field;
  const id = useId();
  const choices = useChoices(field);
  if (field.meanings) return <Radios {...props} />;
  if (kind === 'check')
    return (
      <label class="check">
        <input
          type="checkbox"
          checked={value !== ''}
          onChange={(event) => onValue(event.currentTarget.checked ? 'yes' : '')}
        />
        {label}
      </label>
    );
  const common = {
    id,
    name,
    value,
    required: isRequired,
    'aria-invalid': mistake !== undefined,
    'aria-describedby': hint ? `${id}-hint` : undefined,
    onInput: (event: Event) => onValue((event.currentTarget as HTMLInputElement).value),
  };
  const text = { ...common, placeholder, spellcheck: false, autocapitalize: 'off', autocomplete: 'off' } as const;
  return (
    <>
      <label for={id}>{label}</label>
      <div>
        {choices !== undefined ? (
          <select {...common}>
            <option value="">{placeholder}</option>
            {choices.map(
              (choice) => (choice !== placeholder || choice === value) && <option value={choice}>{choice}</option>,
            )}
          </select>
        ) : kind === 'lines' ? (
          <textarea {...text} rows={2} />
        ) : place === 'secret' ? (
          <input {...text} type="password" autocomplete="new-password" />
        ) : kind === 'file' ? (
          <input
            id={id}
            type="file"
            required
            onChange={(event) => onValue(event.currentTarget.files![0]?.name ?? '')}
          />
        ) : kind === 'time' ? (
          <TimeInput id={id} {...props} />
        ) : kind === 'number' ? (
          <input {...text} type="number" min={0} />
        ) : (
          <input {...text} type="text" />
        )}
        <Mistake of={mistake} />
        {hint && <small id={`${id}-hint`}>{hint}</small>}
      </div>
    </>
  );
}

/** The time is typed in the zone in which the console shows times. */
function TimeInput({ id, onValue, value }: InputProps & { id: string }) {
  const isUtc = timeZone.value === 'UTC';
  const onInput = ({ currentTarget }: Event): void => {
    const atMs = Date.parse((currentTarget as HTMLInputElement).value + (isUtc ? 'Z' : ''));
    onValue(Number.isNaN(atMs) ? '' : timeText(atMs));
  };
  const [first] = useState(value && fullTime(Date.parse(value)).replace(' ', 'T'));
  return (
    <>
      <input id={id} type="datetime-local" step={1} required defaultValue={first} onInput={onInput} />
      <small>{isUtc ? 'In UTC.' : 'In your time zone.'}</small>
    </>
  );
}

function Radios({ field: { label, meanings = {}, name }, mistake, onValue, value }: InputProps) {
  return (
    <>
      <span>{label}</span>
      <div class="radios" role="radiogroup" aria-label={label}>
        {Object.entries(meanings).map(([choice, [title, text]]) => (
          <label>
            <input type="radio" name={name} checked={value === choice} onChange={() => onValue(choice)} />
            <span>
              <b>{title}</b> <small>{text}</small>
            </span>
          </label>
        ))}
        <Mistake of={mistake} />
      </div>
    </>
  );
}

function Mistake({ of }: { of: string | undefined }) {
  return of === undefined ? null : (
    <small class="mistake" role="alert">
      {sentence(/^(must|is|has|needs) /.test(of) ? `this ${of}` : of)}
    </small>
  );
}

function useChoices({ choices }: Field): readonly string[] | undefined {
  const { data = [] } = useResource(typeof choices === 'string' ? api(`GET /${choices}`) : null);
  return typeof choices === 'string'
    ? data.map((each) => ('spec' in each ? each.spec : each).name).sort(byName)
    : choices;
}
