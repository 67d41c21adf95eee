/**
 * The inputs for the fields of an action.
 */
import { useId } from 'preact/hooks';
import { api } from '../../src/api';
import type { Field, Values } from '../actions/action';
import { useResource } from '../core/resources';
import { byName } from '../core/words';

interface Props {
  fields: readonly Field[];
  values: Partial<Values>;
  onChange: (values: Partial<Values>) => void;
}

export function Fields({ fields, onChange, values }: Props) {
  return (
    <div class="fields">
      {fields.map((field) => (
        <Input
          key={field.name}
          field={field}
          value={values[field.name] ?? ''}
          onValue={(value) => onChange({ ...values, [field.name]: value })}
        />
      ))}
    </div>
  );
}

function Input({ field, onValue, value }: { field: Field; value: string; onValue: (value: string) => void }) {
  const { hint, isRequired = false, kind, label, name, place, placeholder = '' } = field;
  const id = useId();
  const choices = useChoices(field);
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
        ) : kind === 'number' ? (
          <input {...text} type="number" min={0} />
        ) : (
          <input {...text} type="text" />
        )}
        {hint && <small id={`${id}-hint`}>{hint}</small>}
      </div>
    </>
  );
}

function useChoices({ choices }: Field): readonly string[] | undefined {
  const { data = [] } = useResource(typeof choices === 'string' ? api(`GET /${choices}`) : null);
  return typeof choices === 'string'
    ? data.map((each) => ('spec' in each ? each.spec : each).name).sort(byName)
    : choices;
}
