/** Names of secrets and who uses them; values can be set, never read. */
import { actionButton, errorText, notify } from "./actions.js";
import { get, send } from "./api.js";
import { h, table } from "./dom.js";
import { age } from "./format.js";
import type { Place, View } from "./page.js";

interface Secret {
  readonly name: string;
  readonly project: string | null;
  readonly updated: string | null;
  readonly updated_by: string;
  readonly used_by: readonly string[];
}

function pathOf(name: string, project: string | null): string {
  return `/secrets/${encodeURIComponent(name)}${project ? `?project=${encodeURIComponent(project)}` : ""}`;
}

function form(place: Place): HTMLElement {
  const project = h("input", { id: "project", placeholder: "all projects" });
  const name = h("input", { id: "secret", required: true, spellcheck: "false" });
  const value = h("input", { id: "value", type: "password", autocomplete: "off", required: true });
  const set = async (): Promise<void> => {
    try {
      await send("PUT", pathOf(name.value, project.value), { value: value.value });
      value.value = "";
      notify(`${name.value} is set. Services that use it are restarted.`);
      place.reload();
    } catch (error) {
      notify(errorText(error), true);
    }
  };
  return h("form", { class: "bar", "data-keep": true, onsubmit: (event) => { event.preventDefault(); void set(); } },
    h("label", { for: "project" }, "Project"), project, h("label", { for: "secret" }, "Name"), name, h("label", { for: "value" }, "Value"), value,
    h("button", null, "Set"));
}

export async function secretsPage(place: Place): Promise<View> {
  const { secrets } = await get<{ secrets: readonly Secret[] }>("/secrets", place.signal);
  return { title: "Secrets", content: [form(place), table("Secrets", [
    { title: "Name", cell: (s) => s.name },
    { title: "Project", cell: (s) => s.project ?? "all" },
    { title: "Used by", cell: (s) => s.used_by.join(", ") || "nobody", minor: true },
    { title: "Set", cell: (s) => [age(s.updated), ` by ${s.updated_by}`] },
    { title: "", cell: (s) => actionButton({ label: "Delete", method: "DELETE", path: pathOf(s.name, s.project), done: `${s.name} is deleted.`,
      question: { text: `Delete the secret ${s.name}?`, button: "Delete" } }, place.reload) },
  ], secrets, "There are no secrets.")] };
}
