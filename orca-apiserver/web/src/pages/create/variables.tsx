/** Rows of variables. A pasted .env file becomes rows. */
import type { VNode } from "preact";
import { useRef, useState } from "preact/hooks";
import { randomHex } from "../../editor/draft.js";
import { CheckField } from "../../ui/form.js";
import { Icon } from "../../ui/icon.js";
import { ErrorNotice } from "../../ui/notice.js";
import { readEnvFile } from "./env_file.js";
import { isSecret, type Variable } from "./proposals.js";

interface VariablesProps {
  readonly value: readonly Variable[];
  readonly onChange: (variables: readonly Variable[]) => void;
  readonly hint: string;
  /** For a Compose file, where the API decides what is secret. */
  readonly fixedSecrets?: boolean;
}

export function Variables({ value: rows, onChange, hint, fixedSecrets }: VariablesProps): VNode {
  const [error, setError] = useState<unknown>();
  const currentRows = useRef(rows);
  currentRows.current = rows;

  const change = (at: number, part: Partial<Variable>): void => { onChange(rows.map((row, i) => (i === at ? { ...row, ...part } : row))); };
  const merge = (pasted: readonly Variable[], at: number): void => {
    const kept = currentRows.current.filter((row, i) => i !== at || row.name).map((row) => ({ ...row, ...pasted.find(({ name }) => name === row.name) }));
    onChange([...kept, ...pasted.filter(({ name }) => !kept.some((row) => row.name === name))]);
  };
  const pasteFile = (event: ClipboardEvent, at: number): void => {
    const text = event.clipboardData?.getData("text/plain") ?? "";
    if (!text.includes("=")) return;

    event.preventDefault();
    setError(undefined);
    readEnvFile(text, rows.filter(isSecret).map(({ name }) => name)).then((pasted) => { merge(pasted, at); }, setError);
  };
  /* A field of one line would turn the line ends of a key into spaces. */
  const pasteLines = (event: ClipboardEvent, at: number): void => {
    const text = event.clipboardData?.getData("text/plain") ?? "";
    if (!text.trim().includes("\n")) return;
    event.preventDefault();
    change(at, { value: text });
  };
  return (
    <fieldset class="variables">
      <legend>Environment variables</legend>
      {rows.map((row, at) => (
        <div key={at} class="variable">
          <input name="variable" class="mono" aria-label={`Name of variable ${at + 1}`} placeholder="NAME" autocomplete="off" autocapitalize="off" spellcheck={false} value={row.name}
            onInput={(event) => { change(at, { name: event.currentTarget.value.trim() }); }} onPaste={(event) => { pasteFile(event, at); }} />
          <input name={`value-${row.name}`} class="mono" aria-label={`Value of ${row.name || `variable ${at + 1}`}`} placeholder={row.asked ?? "value"} required={row.asked === "required" && !isSecret(row)}
            autocomplete="off" autocapitalize="off" spellcheck={false} readOnly={row.value.includes("\n")} value={row.value.replaceAll("\n", "↵")}
            onInput={(event) => { change(at, { value: event.currentTarget.value }); }} onPaste={(event) => { pasteLines(event, at); }} />
          <div class="row">
            {fixedSecrets ? isSecret(row) && <span class="tag">secret</span> : <CheckField label="Secret" value={isSecret(row)} onChange={(is) => { change(at, { isSecret: is }); }} />}
            {isSecret(row) && !row.value && <button type="button" class="small" onClick={() => { change(at, { value: randomHex(24) }); }}>Generate</button>}
            <button type="button" class="quiet small" aria-label={`Remove ${row.name || `variable ${at + 1}`}`} onClick={() => { onChange(rows.filter((_, i) => i !== at)); }}><Icon name="close" /></button>
          </div>
        </div>
      ))}
      <ErrorNotice error={error} />
      <div class="row">
        <button type="button" class="small" onClick={() => { onChange([...rows, { name: "", value: "" }]); }}><Icon name="plus" />Add a variable</button>
        <span class="field-note dim">{rows.length > 0 && "To add several, paste a .env file into a name field. "}{hint}</span>
      </div>
    </fieldset>
  );
}
