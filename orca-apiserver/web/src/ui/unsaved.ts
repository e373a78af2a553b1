/* Asks before navigation discards unsaved text. */
import { useLayoutEffect } from "preact/hooks";
import { confirm } from "./action.js";
import { navigate } from "./address.js";

/* The address of the page that has unsaved text. */
let guarded: string | undefined;

export function useUnsavedWarning(isUnsaved: boolean): void {
  useLayoutEffect(() => {
    if (!isUnsaved) return undefined;

    const warn = (event: Event): void => { event.preventDefault(); };
    guarded = location.hash;
    addEventListener("beforeunload", warn);
    return () => {
      guarded = undefined;
      removeEventListener("beforeunload", warn);
    };
  }, [isUnsaved]);
}

/* Call after the address has changed. Browsers cannot cancel that change, so this restores the address while it asks. */
export function mayNavigate(): boolean {
  const target = location.hash;
  if (guarded === undefined || guarded === target) return true;

  history.pushState(null, "", guarded);
  confirm({ title: "Discard your changes?", text: "The text in the editor has not been deployed.", button: "Discard", danger: true }, () => {
    guarded = undefined;
    navigate(target);
    return Promise.resolve();
  });
  return false;
}
