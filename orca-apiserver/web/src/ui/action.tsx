/** Buttons that change something, the question before they do, and the message about the result. */
import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { errorText } from "../api/client.js";
import { may } from "../api/session.js";
import type { Role } from "../api/types.js";
import { Dialog } from "./dialog.js";
import { Form, TextField } from "./form.js";
import { Icon, type IconName } from "./icon.js";
import { Notice } from "./notice.js";

const MESSAGE_MS = 6000;

export interface Question {
  /** Names the thing: "Delete the volume shop/data?" */
  readonly title: string;
  /** Says what is lost. */
  readonly text?: ComponentChildren;
  readonly button: string;
  readonly danger?: boolean;
  /** This must be typed first: for what destroys data. */
  readonly typedName?: string;
  /** For a plan. */
  readonly wide?: boolean;
  /** The action is not possible, and `text` says why. */
  readonly disabled?: boolean;
}

interface Asked extends Question {
  readonly run: () => Promise<unknown>;
}

interface Message {
  readonly text: string;
  readonly tone: "good" | "warning" | "bad";
}

let overlays: { readonly ask: (asked: Asked) => void; readonly show: (message: Message) => void } | undefined;

/** A message in the corner. A bad one stays until it is closed. */
export function notify(text: string, bad = false): void {
  overlays?.show({ text, tone: bad ? "bad" : "good" });
}

/** A message about a success with side effects. It stays until it is closed. */
export function warn(text: string): void {
  overlays?.show({ text, tone: "warning" });
}

/** Asks, then calls `run`. What that throws is shown in the dialog. */
export function confirm(question: Question, run: () => Promise<unknown>): void {
  overlays?.ask({ ...question, run });
}

function Confirm({ asked, onClose }: { readonly asked: Asked; readonly onClose: () => void }): VNode {
  const [typed, setTyped] = useState("");
  const { title, text, button, danger, typedName, wide, disabled = false, run } = asked;
  return (
    <Dialog title={title} wide={wide} onClose={onClose}>
      <Form submit={button} danger={danger ?? typedName !== undefined} disabled={disabled || (typedName !== undefined && typed.trim() !== typedName)} onCancel={onClose} onSubmit={() => run().then(onClose)}>
        {text && <div>{text}</div>}
        {typedName !== undefined && <TextField id="typed-name" label={<>Type <code>{typedName}</code> to confirm</>} value={typed} onChange={setTyped} />}
      </Form>
    </Dialog>
  );
}

/** The frame renders it once. A question stays open when the row that asked it is redrawn. */
export function Overlays(): VNode {
  const [asked, ask] = useState<Asked>();
  const [message, show] = useState<Message>();
  useLayoutEffect(() => {
    const leave = (): void => { ask(undefined); };
    overlays = { ask, show };
    addEventListener("hashchange", leave);
    return () => { removeEventListener("hashchange", leave); };
  }, []);
  useLayoutEffect(() => {
    const timer = message?.tone === "good" ? setTimeout(() => { show(undefined); }, MESSAGE_MS) : undefined;
    return () => { clearTimeout(timer); };
  }, [message]);
  const close = <button type="button" class="quiet small" aria-label="Dismiss message" onClick={() => { show(undefined); }}><Icon name="close" /></button>;
  return (
    <>
      <div class="messages" role="status">{message && <Notice tone={message.tone} actions={close}>{message.text}</Notice>}</div>
      {asked && <Confirm asked={asked} onClose={() => { ask(undefined); }} />}
    </>
  );
}

interface ActionProps {
  /** Without this role, there is no button. */
  readonly role: Role;
  readonly run: () => Promise<unknown>;
  /** The message after a success. */
  readonly done?: string;
  readonly question?: Question;
  /** "primary", "danger", "quiet" and "small", as for any button. */
  readonly class?: string;
  readonly icon?: IconName;
  /** For screen readers, where many rows have the same button. */
  readonly label?: string;
  readonly children: ComponentChildren;
}

export function ActionButton({ role, run, done, question, icon, label, children, class: kind }: ActionProps): VNode | null {
  const [busy, setBusy] = useState(false);
  if (!may(role)) return null;
  const act = async (): Promise<void> => {
    await run();
    if (done) notify(done);
  };
  const click = (): void => {
    if (question) {
      confirm(question, act);
    } else if (!busy) {
      setBusy(true);
      act().catch((error: unknown) => { notify(errorText(error), true); }).finally(() => { setBusy(false); });
    }
  };
  return <button type="button" class={kind} aria-label={label} aria-disabled={busy} onClick={click}>{icon && <Icon name={icon} />}{children}</button>;
}
