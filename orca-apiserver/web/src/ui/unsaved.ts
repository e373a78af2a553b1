/* Asks before navigation discards unsaved input. */
import { useLayoutEffect } from "preact/hooks";
import { confirm } from "./action.js";
import { navigate } from "./address.js";

interface Guard {
  /* The address of the page. */
  readonly hash: string;
  readonly text: string;
}

const guards = new Set<Guard>();

/* `text` says what leaving the page would lose. */
export function useUnsavedWarning(isUnsaved: boolean, text = "The text in the editor has not been deployed."): void {
  useLayoutEffect(() => {
    if (!isUnsaved) return undefined;

    const guard = { hash: location.hash, text };
    const warn = (event: Event): void => { event.preventDefault(); };
    guards.add(guard);
    addEventListener("beforeunload", warn);
    return () => {
      guards.delete(guard);
      removeEventListener("beforeunload", warn);
    };
  }, [isUnsaved, text]);
}

/* Call after the address has changed. Browsers cannot cancel that change, so this restores the address while it asks. */
export function mayNavigate(): boolean {
  const target = location.hash;
  const [guard] = guards;
  if (!guard || guard.hash === target) return true;

  history.pushState(null, "", guard.hash);
  confirm({ title: "Discard your changes?", text: guard.text, button: "Discard", danger: true }, () => {
    guards.clear();
    navigate(target);
    return Promise.resolve();
  });
  return false;
}
