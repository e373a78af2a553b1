/** The log of a service, live. */
import { pathOf } from "./api.js";
import { h } from "./dom.js";
import { address, type Place, type View } from "./page.js";

const LINES_MAX = 5000;
/* Colors and other commands for terminals. */
const ESCAPES = /\u001b(?:\[[0-?]*[ -/]*[@-~]|\][^\u0007\u001b]*(?:\u0007|\u001b\\)?|[@-Z\\-_])/g;

interface Line {
  readonly instance: string;
  readonly time?: string;
  readonly stream?: string;
  readonly text?: string;
  readonly base64?: string;
}

function lineView(line: Line): HTMLElement {
  const text = line.text ?? (line.base64 ? atob(line.base64) : "");
  return h("div", { class: line.stream === "stderr" ? "line stderr" : "line" },
    h("span", { class: "dim" }, line.time ? new Date(line.time).toLocaleTimeString() : "", " ", line.instance.split("/").pop(), " "), text.replace(ESCAPES, ""));
}

// eslint-disable-next-line @typescript-eslint/require-await
export async function logsPage({ parts, query, signal }: Place): Promise<View> {
  const [project = "", name = ""] = parts;
  const instance = query.get("instance");
  const run = query.get("run");
  const id = `${project}/${name}${instance ? `.${instance}` : ""}${run ? ` (run ${run})` : ""}`;
  const parameters = new URLSearchParams({ follow: "true", tail: "200", ...(instance && { instance }), ...(run && { run }) });
  const lines = h("div", { class: "log", role: "log", tabindex: 0, "aria-label": `Log of ${id}` });
  const state = h("span", { class: "dim", role: "status" }, "connecting");
  const filter = h("input", { type: "search", "aria-label": "Show only lines that contain", placeholder: "filter" });
  const matches = (line: HTMLElement): boolean => line.textContent.toLowerCase().includes(filter.value.toLowerCase());
  filter.oninput = () => { for (const line of lines.children) if (line instanceof HTMLElement) line.hidden = !matches(line); };
  let waiting: HTMLElement[] = [];
  const flush = (): void => {
    const atEnd = lines.scrollHeight - lines.scrollTop - lines.clientHeight < 40;
    lines.append(...waiting);
    waiting = [];
    while (lines.childElementCount > LINES_MAX) lines.firstElementChild?.remove();
    if (atEnd) lines.scrollTop = lines.scrollHeight;
  };
  const add = (event: MessageEvent<string>): void => {
    const line = lineView(JSON.parse(event.data) as Line);
    line.hidden = !matches(line);
    if (waiting.push(line) === 1) setTimeout(flush, 50);
  };
  const source = new EventSource(`/api/v1${pathOf("services", project, name, `/logs?${parameters.toString()}`)}`);
  source.addEventListener("log", add);
  source.addEventListener("note", add);
  source.onopen = () => { state.textContent = "live"; };
  source.onerror = () => { state.textContent = source.readyState === EventSource.CLOSED ? "There is no such log, or no permission to read it." : "reconnecting"; };
  signal.addEventListener("abort", () => { source.close(); });
  return { title: `Log of ${id}`, content: [h("p", { class: "bar" }, h("a", { href: address("service", project, name) }, `${project}/${name}`), filter, state), lines] };
}
