/** Messages within a page. */
import type { ComponentChildren, VNode } from "preact";
import { ApiError, errorText } from "../api/client.js";
import type { Tone } from "./badge.js";
import { Icon, type IconName } from "./icon.js";

const ICONS: Readonly<Record<Tone, IconName>> = { good: "good", bad: "alert", warning: "alert", busy: "clock", neutral: "info" };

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
    <Notice tone="bad" alert actions={onRetry && <button type="button" class="small" onClick={onRetry}>Try again</button>}>
      {text}
      {details.length > 0 && <ul>{details.map(({ path, message }) => <li key={path + message}>{path && `${path}: `}{message}</li>)}</ul>}
    </Notice>
  );
}
