/** Edits a service.toml and deploys it: the plan first, then exactly what was planned. */
import { parse, stringify, TomlError } from "smol-toml";
import { errorText } from "./actions.js";
import { ApiError, follow, get, pathOf, send } from "./api.js";
import { diffView, h } from "./dom.js";
import { address, badge, type Place, type View } from "./page.js";
import { keyPaths, lineOf, schemaAt, type Schema } from "./spec_keys.js";
import type { Plan, ServiceDetail } from "./types.js";

const TEMPLATE = `[[service]]
project = ""
name = ""
image = ""
port = 8080
replicas = 1
`;

/** The body of POST /deploy. */
function bodyOf(text: string): object {
  const { service = [], job = [], ...other } = parse(text);
  const [unknown] = Object.keys(other);
  if (unknown) throw new Error(`${unknown}: only [[service]] and [[job]] can be deployed here.`);
  return { services: service, jobs: job };
}

/** The key of the cursor's line, with its help and the keys that may stand there. */
function helpView(text: string, cursor: number, schemas: Readonly<Record<string, Schema>>, insert: (key: string) => void): readonly Node[] {
  const line = text.slice(0, cursor).split("\n").length - 1;
  const paths = keyPaths(text);
  const here = paths.findLast((key) => key.line <= line);
  if (!here) return [h("p", { class: "dim" }, "[[service]] begins a service, [[job]] a job.")];
  const typed = here.line === line && !here.isTable ? here.path.slice(here.table.length + 1) : "";
  const schema = typed ? schemaAt(schemas, here.path) : undefined;
  const known = schemaAt(schemas, here.table)?.properties ?? {};
  const used = paths.filter((key) => key.table === here.table && !key.isTable && (key !== here || !typed)).map((key) => key.path.slice(here.table.length + 1));
  const offered = Object.keys(known).filter((key) => !used.includes(key) && key.startsWith(schema ? "" : typed) && key !== typed);
  return [
    h("h2", null, typed || `[${here.table.replace(/^(\w+)s\[\d+\]/, "$1")}]`),
    h("p", { class: typed && !schema ? "bad" : undefined }, schema?.description ?? (typed ? "There is no such key here." : schemaAt(schemas, here.table)?.description)),
    h("p", { class: "dim" }, schema?.enum && `One of ${schema.enum.join(", ")}. `, schema?.default !== undefined && `Default: ${JSON.stringify(schema.default)}.`),
    h("details", { open: !schema }, h("summary", null, "Keys"), offered.map((key) => h("button", { type: "button", title: known[key]?.description, onclick: () => { insert(key); } }, key))),
  ];
}

function faultsView(error: unknown, text: string): HTMLElement {
  if (error instanceof TomlError) return h("p", { class: "bad" }, `Line ${error.line}, column ${error.column}: ${error.message.split("\n")[0] ?? ""}`);
  if (!(error instanceof ApiError) || !error.details.length) return h("p", { class: "bad" }, errorText(error));
  return h("ul", { class: "bad" }, error.details.map(({ path, message }) => {
    const line = lineOf(text, path);
    return h("li", null, line === undefined ? path : `Line ${line + 1}, ${path.replace(/^\w+\[\d+\]\.?/, "")}`, `: ${message}`);
  }));
}

function planView(plan: Plan): readonly Node[] {
  return [
    h("h2", null, "Plan"),
    ...plan.warnings.map((warning) => h("p", { class: "bad" }, warning)),
    ...(plan.changes.length ? plan.changes.flatMap((change) => [h("p", null, badge(change.action), ` ${change.service}`), ...(change.diff ? [diffView(change.diff)] : [])]) : [h("p", null, "Nothing would change.")]),
    h("ol", null, (plan.steps ?? []).map((step) => h("li", null, `${step.action} ${step.instance}${step.node && ` on ${step.node}`}${step.reason && `: ${step.reason}`}`))),
    h("p", { class: "dim" }, plan.steps_missing),
  ];
}

interface Progress { readonly service: string; readonly state: string; readonly phase: string; readonly last_error: string }
interface Done { readonly ok: boolean; readonly services: readonly { readonly service: string; readonly state: string; readonly reason: string }[] }

async function deploy(body: object, result: HTMLElement, signal: AbortSignal): Promise<void> {
  const now = new Map<string, Progress>();
  const show = (services: Iterable<Progress>, title: string): void => {
    result.replaceChildren(h("h2", null, title), ...[...services].map((s) => {
      const [project = "", name = ""] = s.service.split("/");
      return h("p", null, badge(s.state), " ", h("a", { href: address("service", project, name) }, s.service), ` ${s.phase || s.last_error}`);
    }));
  };
  show([], "Deploying");
  await follow("/deploy?wait=true", body, (name, data) => {
    if (name === "progress") {
      const progress = data as Progress;
      now.set(progress.service, progress);
      show(now.values(), "Deploying");
    } else if (name === "done") {
      const done = data as Done;
      show(done.services.map((s) => ({ ...s, phase: s.reason, last_error: "" })), done.ok ? "Deployed" : "Not deployed");
    }
  }, signal);
}

/** The text as it belongs into a repository: without what a deploy fills in. */
function writtenText(text: string): string {
  const { service = [] } = parse(text) as { service?: { mounts?: unknown[]; containers?: { mounts?: unknown[] }[] }[] };
  for (const one of service)
    for (const { mounts = [] } of [one, ...(one.containers ?? [])])
      for (const mount of mounts) if (typeof mount === "object" && mount !== null) { Reflect.deleteProperty(mount, "files"); Reflect.deleteProperty(mount, "template_secrets"); }
  return stringify({ service });
}

export async function deployPage({ parts, signal }: Place): Promise<View> {
  const [project, name] = parts;
  const [{ components }, detail, git] = await Promise.all([
    get<{ components: { schemas: Readonly<Record<string, Schema>> } }>("/openapi.json", signal),
    project && name ? get<ServiceDetail>(pathOf("services", project, name), signal) : undefined,
    get<{ repo: string | null; services: readonly string[] }>("/git", signal),
  ]);
  const text = h("textarea", { spellcheck: "false", "aria-label": "service.toml", autocapitalize: "off" }, detail ? stringify({ service: [detail.spec] }) : TEMPLATE);
  const help = h("aside", { class: "help", "aria-label": "Help" });
  const result = h("div", { "aria-live": "polite" });
  const start = h("button", { type: "button", class: "primary", disabled: true }, "Deploy");
  let planned: object | undefined;

  const insert = (key: string): void => {
    const from = text.value.lastIndexOf("\n", text.selectionStart - 1) + 1;
    const end = text.value.indexOf("\n", from);
    const line = text.value.slice(from, end < 0 ? undefined : end);
    const isComplete = line.includes("=") || line.trim().startsWith("[");
    if (isComplete) text.setRangeText(`\n${key} = `, from + line.length, from + line.length, "end");
    else text.setRangeText(`${key} = `, from, from + line.length, "end");
    text.focus();
    changed();
  };
  const showHelp = (): void => { help.replaceChildren(...helpView(text.value, text.selectionStart, components.schemas, insert)); };
  const changed = (): void => {
    planned = undefined;
    start.disabled = true;
    result.replaceChildren();
    showHelp();
    try {
      parse(text.value);
    } catch (error) {
      result.replaceChildren(faultsView(error, text.value));
    }
  };
  const plan = async (): Promise<void> => {
    const written = text.value;
    try {
      const body = bodyOf(written);
      const answer = await send<Plan>("POST", "/deploy?dry_run=true", body);
      if (written !== text.value) return;
      result.replaceChildren(...planView(answer));
      planned = body;
      start.disabled = !answer.changes.length;
    } catch (error) {
      result.replaceChildren(faultsView(error, written));
    }
  };
  text.oninput = changed;
  text.onkeydown = (event) => { if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) void plan(); };
  for (const event of ["click", "keyup"]) text.addEventListener(event, showHelp);
  const id = `${project ?? ""}/${name ?? ""}`;
  const isOfGit = git.repo !== null && git.services.includes(id);
  if (isOfGit) start.textContent = "Commit";
  start.onclick = () => {
    if (!planned) return;
    start.disabled = true;
    if (isOfGit) {
      send<{ commit: string }>("POST", `/git/services/${encodeURIComponent(name ?? "")}?project=${encodeURIComponent(project ?? "")}`, { toml: writtenText(text.value) })
        .then(({ commit }) => { result.replaceChildren(h("p", null, `Commit ${commit.slice(0, 10)} is deployed now: `, h("a", { href: address("service", project ?? "", name ?? "") }, id))); },
          (error: unknown) => { result.replaceChildren(faultsView(error, text.value)); });
      return;
    }
    deploy(planned, result, signal).catch((error: unknown) => { if (!signal.aborted) result.replaceChildren(faultsView(error, text.value)); });
  };
  showHelp();
  return { title: detail ? `Edit ${id}` : "Deploy", content: [
    ...(isOfGit ? [h("p", { class: "dim" }, `${id} comes from ${git.repo ?? ""}: your change becomes a commit there.`)] : []),
    h("div", { class: "editor" }, text, help),
    h("div", { class: "buttons" }, h("button", { type: "button", title: "Ctrl+Enter", onclick: () => void plan() }, "Plan"), start),
    result] };
}
