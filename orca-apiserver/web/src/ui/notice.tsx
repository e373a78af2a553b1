/** Messages within a page. */
import type { ComponentChildren, VNode } from "preact";
import { ApiError, errorText } from "../api/client.js";
import type { Tone } from "./badge.js";
import { Icon, type IconName } from "./icon.js";
import { Words } from "./links.js";

const ICONS: Readonly<Record<Tone, IconName>> = { good: "good", bad: "alert", warning: "alert", busy: "clock", neutral: "info" };

const FIELD_LABELS = new Map([["repo", "Repository"], ["context", "Directory"], ["path", "Directory"], ["service_name", "Service"], ["from", "Source project"], ["ttl", "Expires"]]);

function fieldLabel(path: string): string {
  const key = path.replace(/\[\d+\]/g, "").split(".").at(-1) ?? "";
  return FIELD_LABELS.get(key) ?? key.charAt(0).toUpperCase() + key.slice(1);
}

/* A form shows fields, not a file, so key paths such as services[0].build.repo become labels. */
export function formError(error: unknown): unknown {
  if (!(error instanceof ApiError)) return error;

  const keyed = error.details.filter(({ path }) => /^\w+$|\[\d+\]|^build\./.test(path));
  const message = keyed.reduce((text, { path }) => text.replace(`${path}: `, `${fieldLabel(path)}: `), error.message);
  return new ApiError(error.status, message, error.details.map((one) => (keyed.includes(one) ? { ...one, path: fieldLabel(one.path) } : one)));
}

interface NoticeProps {
  readonly tone?: Tone;
  readonly title?: ComponentChildren;
  /** Buttons or links at its end. */
  readonly actions?: ComponentChildren;
  /** Screen readers say it when it appears. */
  readonly alert?: boolean;
  readonly children?: ComponentChildren;
}

export function Notice({ tone = "neutral", title, actions, alert, children }: NoticeProps): VNode {
  return (
    <div class={`notice ${tone}`} role={alert ? "alert" : undefined}>
      <Icon name={ICONS[tone]} />
      <div class="notice-text">{title && <strong class="notice-title">{title}</strong>}{children}</div>
      {actions && <div class="row">{actions}</div>}
    </div>
  );
}

/** What was thrown, in the API's words and with its details. Nothing for undefined. */
export function ErrorNotice({ error, onRetry }: { readonly error: unknown; readonly onRetry?: () => void }): VNode | null {
  if (error === undefined) return null;
  const text = errorText(error);
  const details = error instanceof ApiError ? error.details.filter(({ message }) => !text.includes(message)) : [];
  return (
    <Notice tone="bad" alert actions={onRetry && <button type="button" class="small" onClick={onRetry}>Retry</button>}>
      <Words text={text} />
      {details.length > 0 && <ul>{details.map(({ path, message }) => <li key={path + message}>{path && `${path}: `}{message}</li>)}</ul>}
    </Notice>
  );
}
