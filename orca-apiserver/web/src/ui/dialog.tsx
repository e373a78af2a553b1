/** A modal dialog, open while it is rendered. The browser keeps the focus in it, and Escape closes it. */
import type { ComponentChildren, RefObject, VNode } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { Icon } from "./icon.js";

/** For a `dialog` element: shows it, and returns the focus to where it was when it is removed. */
export function useModal(): RefObject<HTMLDialogElement | null> {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const element = dialog.current;
    element?.showModal();
    element?.querySelector<HTMLElement>("input, select, textarea")?.focus();
    return () => element?.close();
  }, []);
  return dialog;
}

interface DialogProps {
  readonly title: string;
  readonly onClose: () => void;
  /** For files and plans. */
  readonly wide?: boolean;
  readonly children: ComponentChildren;
}

export function Dialog({ title, onClose, wide, children }: DialogProps): VNode {
  const id = useId();
  return (
    <dialog ref={useModal()} class={wide ? "dialog wide" : "dialog"} aria-labelledby={id} onClose={(event) => { if (event.currentTarget.isConnected) onClose(); }}>
      <div class="dialog-head">
        <h2 id={id}>{title}</h2>
        <button type="button" class="quiet small" aria-label="Close" onClick={onClose}><Icon name="close" /></button>
      </div>
      <div class="stack">{children}</div>
    </dialog>
  );
}
