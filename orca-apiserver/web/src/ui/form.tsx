/** Forms and their fields. */
import type { ComponentChildren, InputHTMLAttributes, VNode } from "preact";
import { useId, useState } from "preact/hooks";
import { Icon, type IconName } from "./icon.js";
import { ErrorNotice, formError } from "./notice.js";

interface FormProps {
  /** The text of the button. */
  readonly submit: string;
  /** The button is disabled while it runs, and what it throws is shown in the form. */
  readonly onSubmit: () => Promise<unknown> | undefined;
  readonly onCancel?: () => void;
  /** The text of the button for `onCancel`. */
  readonly cancel?: string;
  readonly danger?: boolean;
  readonly disabled?: boolean;
  readonly children?: ComponentChildren;
}

export function Form({ submit, onSubmit, onCancel, cancel = "Cancel", danger, disabled, children }: FormProps): VNode {
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<unknown>();
  const run = async (): Promise<void> => {
    setBusy(true);
    setError(undefined);
    try {
      await onSubmit();
    } catch (cause) {
      setError(formError(cause));
    }
    setBusy(false);
  };
  return (
    <form class="stack" onSubmit={(event) => { event.preventDefault(); if (!busy && !disabled) void run(); }}>
      {children}
      <ErrorNotice error={error} />
      <div class="row form-buttons">
        {onCancel && <button type="button" onClick={onCancel}>{cancel}</button>}
        <button type="submit" class={danger ? "primary danger" : "primary"} disabled={disabled} aria-disabled={busy}>{submit}</button>
      </div>
    </form>
  );
}

interface FieldProps {
  readonly label: ComponentChildren;
  readonly hint?: ComponentChildren;
  readonly error?: string | undefined;
  readonly id?: string;
}

interface ControlProps {
  readonly id: string;
  readonly "aria-describedby": string | undefined;
  readonly "aria-invalid": boolean;
}

/** A label, hint and error around any control, which takes the properties that its child gets. */
export function Field({ label, hint, error, id, children }: FieldProps & { readonly children: (control: ControlProps) => ComponentChildren }): VNode {
  const generated = useId();
  const own = id ?? generated;
  const note = error || hint;
  return (
    <div class="field">
      <label for={own}>{label}</label>
      {children({ id: own, "aria-describedby": note ? `${own}-note` : undefined, "aria-invalid": Boolean(error) })}
      {note && <div id={`${own}-note`} class={error ? "field-note bad-text" : "field-note dim"}>{note}</div>}
    </div>
  );
}

interface Value<T> {
  readonly value: T;
  readonly onChange: (value: T) => void;
}

type InputProps = Pick<InputHTMLAttributes, "name" | "placeholder" | "required" | "pattern" | "min" | "max" | "minLength" | "autofocus" | "autocomplete" | "disabled"> & { readonly list?: string };

export function TextField({ label, hint, error, id, value, onChange, type = "text", ...input }: FieldProps & Value<string> & InputProps & { readonly type?: "text" | "password" | "number" | "url" }): VNode {
  /* Preact declares separate attributes for each input type, and accepts no union of types. */
  const inputType = type as "text";
  return (
    <Field label={label} hint={hint} error={error} id={id}>
      {(control) => <input autocomplete="off" autocapitalize="off" spellcheck={false} {...input} {...control} type={inputType} value={value} onInput={(event) => { onChange(event.currentTarget.value); }} />}
    </Field>
  );
}

/** A value, or a value with the text that stands for it. */
export type Option<T extends string> = T | readonly [value: T, title: string];

function pairOf<T extends string>(option: Option<T>): readonly [T, string] {
  return typeof option === "string" ? [option, option] : option;
}

export function SelectField<T extends string>({ value, onChange, options, name, ...field }: FieldProps & Value<T> & { readonly options: readonly Option<T>[]; readonly name?: string }): VNode {
  return (
    <Field {...field}>
      {(control) => (
        <select {...control} name={name} value={value} onChange={(event) => { onChange(event.currentTarget.value as T); }}>
          {options.map(pairOf).map(([one, title]) => <option key={one} value={one}>{title}</option>)}
        </select>
      )}
    </Field>
  );
}

export function CheckField({ label, hint, value, onChange, name }: Pick<FieldProps, "label" | "hint"> & Value<boolean> & { readonly name?: string }): VNode {
  return (
    <label class="check">
      <input type="checkbox" name={name} checked={value} onChange={(event) => { onChange(event.currentTarget.checked); }} />
      <span>{label}{hint && <span class="field-note dim">{hint}</span>}</span>
    </label>
  );
}

/** A few buttons of which one is pressed. With `icons`, these stand for the titles. */
export function Choice<T extends string>({ label, value, onChange, options, icons }: Value<T> & { readonly label: string; readonly options: readonly Option<T>[]; readonly icons?: Readonly<Record<T, IconName>> }): VNode {
  return (
    <div class="choice" role="group" aria-label={label}>
      {options.map(pairOf).map(([one, title]) => (
        <button key={one} type="button" aria-pressed={one === value} aria-label={icons && title} title={icons && title} onClick={() => { onChange(one); }}>{icons ? <Icon name={icons[one]} /> : title}</button>
      ))}
    </div>
  );
}

/** The field that narrows a list. */
export function Filter({ label, value, onChange }: Value<string> & { readonly label: string }): VNode {
  return <span class="filter"><Icon name="search" /><input type="search" aria-label={label} placeholder={label} spellcheck={false} value={value} onInput={(event) => { onChange(event.currentTarget.value); }} /></span>;
}

/** Whether each word of a filter is in one of the texts, in any case. */
export function matches(filter: string, ...texts: readonly string[]): boolean {
  if (!filter) return true;
  const all = texts.join("\n").toLowerCase();
  return filter.toLowerCase().split(/\s+/).every((word) => all.includes(word));
}
