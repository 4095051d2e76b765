import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';

interface ButtonProps {
  /** Without an `onClick`, the button submits its form. */
  onClick?: (() => void) | undefined;
  primary?: boolean;
  /** For an action that destroys data. */
  danger?: boolean;
  disabled?: boolean;
  /** Every click of a double click counts. Only for a button that writes nothing. */
  repeatable?: boolean;
  children: ComponentChildren;
}

export function Button({ onClick, primary, danger, disabled, repeatable, children }: ButtonProps): VNode {
  return (
    <button
      type={onClick ? 'button' : 'submit'}
      class={`button${primary ? ' primary' : ''}${danger ? ' danger' : ''}`}
      disabled={disabled}
      data-repeatable={repeatable}
      onClick={() => onClick?.()}
    >
      {children}
    </button>
  );
}

/** Returns the value of the form's control with this name. */
export type ReadField = (name: string) => string;

interface FormProps {
  class: string;
  onSubmit: (field: ReadField) => void;
  onInput?: () => void;
  children: ComponentChildren;
}

export function Form({ onSubmit, ...props }: FormProps): VNode {
  const submit = (event: Event): void => {
    event.preventDefault();
    const data = new FormData(event.currentTarget as HTMLFormElement);
    onSubmit((name) => String(data.get(name) ?? ''));
  };
  return <form {...props} onSubmit={submit} />;
}

interface SearchInputProps {
  label: string;
  example: string;
  /** What was last searched for. A change replaces the typed text. */
  searched: string;
  inputRef?: { current: HTMLInputElement | null };
}

/** Its name in a form is `search`. */
export function SearchInput({ label, example, searched, inputRef }: SearchInputProps): VNode {
  const ownRef = useRef<HTMLInputElement>(null);
  const ref = inputRef ?? ownRef;
  // A `value` prop would overwrite typing at each render.
  useLayoutEffect(() => {
    ref.current!.value = searched;
  }, [searched]);
  return (
    <input
      class="grow"
      ref={ref}
      name="search"
      type="search"
      aria-label={label}
      placeholder={`${label}: ${example}`}
      autocomplete="off"
      autocapitalize="none"
    />
  );
}

interface ChoiceProps<T extends string> {
  label: string;
  /** The label of each option, by value. */
  options: Readonly<Record<T, string>>;
  value: T;
  onChange: (value: NoInfer<T>) => void;
}

export function Select<T extends string>({ label, options, value, onChange }: ChoiceProps<T>): VNode {
  return (
    <select aria-label={label} value={value} onChange={(event) => onChange(event.currentTarget.value as T)}>
      {(Object.keys(options) as T[]).map((option) => (
        <option key={option} value={option}>
          {options[option]}
        </option>
      ))}
    </select>
  );
}

export function Segmented<T extends string>({ label, options, value, onChange }: ChoiceProps<T>): VNode {
  return (
    <fieldset class="segmented" aria-label={label}>
      {(Object.keys(options) as T[]).map((option) => (
        <button key={option} type="button" aria-pressed={option === value} onClick={() => onChange(option)}>
          {options[option]}
        </button>
      ))}
    </fieldset>
  );
}
