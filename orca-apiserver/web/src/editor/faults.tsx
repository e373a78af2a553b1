/** What is wrong with a text, by its lines. */
import type { VNode } from "preact";
import { TomlError } from "smol-toml";
import { ApiError, errorText } from "../api/client.js";
import { ErrorNotice, Notice } from "../ui/notice.js";
import type { Draft } from "./draft.js";
import { lineOf } from "./key_paths.js";

export interface LineFault {
  /** From 1. */
  readonly line: number | undefined;
  readonly message: string;
}

function faultOf({ text, format }: Pick<Draft, "text" | "format">, path: string, message: string): LineFault {
  const whole = path && path !== "compose" ? `${path}: ${message}` : message;
  const [, line, rest] = /^(?:\.\/)?compose\.yaml:(\d+)(?::\d+)?: (.*)$/s.exec(whole) ?? [];
  if (line && rest) return { line: Number(line) || undefined, message: rest };
  const found = format === "toml" ? lineOf(text, path) : undefined;
  return { line: found, message: found ? whole.replace(/^\w+\[\d+\](\.|: )/, "") : whole };
}

export function faultsOf(error: unknown, draft: Pick<Draft, "text" | "format">): readonly LineFault[] {
  if (error instanceof TomlError) return [{ line: error.line, message: error.message.split("\n")[0] ?? "" }];
  if (error instanceof ApiError && error.details.length) return error.details.map(({ path, message }) => faultOf(draft, path, message));
  return [faultOf(draft, "", errorText(error))];
}

export function Faults({ error, draft, onRetry }: { readonly error: unknown; readonly draft: Pick<Draft, "text" | "format">; readonly onRetry?: () => void }): VNode {
  const faults = faultsOf(error, draft);
  const isPassing = error instanceof ApiError && (error.status === 0 || error.status >= 429);
  if (faults.length === 1 && !faults[0]?.line) return <ErrorNotice error={error} onRetry={isPassing ? onRetry : undefined} />;
  return <Notice tone="bad" alert>{faults.map(({ line, message }, i) => <p key={i}>{line && <strong>Line {line}: </strong>}{message}</p>)}</Notice>;
}
