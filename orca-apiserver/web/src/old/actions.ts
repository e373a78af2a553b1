/** Buttons that change something, questions before they do, and messages about the result. */
import { notify } from "../ui/action.js";
import { ApiError, send } from "./api.js";
import { h } from "./dom.js";

export { notify };

export function errorText(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

export interface Question {
  readonly text: string;
  readonly button: string;
  /** Asks for a value, too. */
  readonly field?: { readonly label: string; readonly type: string; readonly value: string };
}

/** The field's value ("" without one), or null when the user cancels. */
export function ask(question: Question): Promise<string | null> {
  return new Promise((resolve) => {
    const field = question.field && h("input", { type: question.field.type, value: question.field.value, min: 0, required: true });
    const dialog = h("dialog", { class: "dialog old", "aria-labelledby": "question" },
      h("form", { method: "dialog" },
        h("p", { id: "question" }, question.text),
        question.field && h("label", null, question.field.label, field),
        h("div", { class: "buttons" },
          h("button", { value: "yes", class: "primary" }, question.button),
          h("button", { value: "", formnovalidate: true }, "Cancel"))));
    dialog.addEventListener("close", () => {
      dialog.remove();
      resolve(dialog.returnValue === "yes" ? (field?.value ?? "") : null);
    });
    document.body.append(dialog);
    dialog.showModal();
  });
}

export interface Action {
  readonly label: string;
  readonly method?: "POST" | "DELETE";
  readonly path: string;
  readonly done: string;
  readonly question?: Question;
  readonly body?: (answer: string) => object;
}

export function actionButton(action: Action, reload: () => void): HTMLButtonElement {
  const run = async (): Promise<void> => {
    const answer = action.question ? await ask(action.question) : "";
    if (answer === null) return;
    try {
      await send(action.method ?? "POST", action.path, action.body?.(answer));
      notify(action.done);
    } catch (error) {
      notify(error instanceof ApiError && error.status === 403 ? `Not permitted: ${error.message}` : errorText(error), true);
    }
    reload();
  };
  return h("button", { type: "button", onclick: () => void run() }, action.label);
}
