/** The form that turns a token into a session. */
import { errorText } from "./actions.js";
import { get, logIn } from "./api.js";
import { h } from "./dom.js";

export function loginForm(done: () => void): HTMLElement {
  const token = h("input", { type: "password", id: "token", autocomplete: "current-password", required: true, spellcheck: "false" });
  const fault = h("p", { class: "bad", role: "alert" });
  const others = h("p", null);
  get<{ readonly single_sign_on?: boolean }>("/health").then((health) => {
    if (health.single_sign_on) others.append(h("a", { href: "/api/v1/session/login" }, "Single sign-on"));
  }, () => undefined);
  const submit = async (): Promise<void> => {
    fault.textContent = "";
    try {
      await logIn(token.value.trim());
      token.value = "";
      done();
    } catch (error) {
      fault.textContent = errorText(error);
      token.select();
    }
  };
  return h("main", { class: "login" },
    h("h1", null, "orca"),
    h("form", { onsubmit: (event) => { event.preventDefault(); void submit(); } },
      h("label", { for: "token" }, "Token"), token,
      h("button", { class: "primary" }, "Log in"), fault),
    others,
    h("p", { class: "hint" }, "orcactl token create --name NAME --role viewer", h("br"), "prints a token."));
}
