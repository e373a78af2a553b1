/** Graphs of what a service has used, from the history that the masters keep. */
import { get, pathOf } from "./api.js";
import { h } from "./dom.js";
import type { Place } from "./page.js";

export interface Series {
  readonly title: string;
  /** Seconds since 1970. */
  readonly times: number[];
  readonly values: (number | null)[];
}

interface History {
  readonly interval: number;
  readonly start: string;
  readonly series: readonly { readonly metric: string; readonly values: readonly (number | null)[] }[];
}

const MIB = 1048576;
const GRAPHS = [
  { metric: "cpu", title: "CPU (cores)", unit: 1 },
  { metric: "memory", title: "Memory (MiB)", unit: MIB },
  { metric: "requests_rate", title: "Requests per second", unit: 1 },
  { metric: "errors_rate", title: "Errors per second", unit: 1 },
  { metric: "p99_ms", title: "Slowest 1 % of requests (ms)", unit: 1 },
] as const;
/** The box that is shown, by the signal of its page. */
const boxes = new WeakMap<AbortSignal, HTMLElement>();

function seriesOf(history: History): readonly Series[] {
  const start = Date.parse(history.start) / 1000;
  const known = history.series.map(({ values }) => values.findIndex((value) => value !== null)).filter((first) => first >= 0);
  const first = Math.min(...known, history.series[0]?.values.length ?? 0);
  return GRAPHS.map(({ metric, title, unit }) => {
    const values = (history.series.find((series) => series.metric === metric)?.values ?? []).slice(first);
    return { title, times: values.map((_, i) => start + (first + i) * history.interval), values: values.map((value) => value === null ? null : value / unit) };
  });
}

export async function usageView(project: string, name: string, { query, signal }: Place): Promise<HTMLElement> {
  const since = query.get("since") ?? "1h";
  const parameters = new URLSearchParams({ service: `${project}/${name}`, project, since });
  const all = seriesOf(await get<History>(`/metrics/history?${parameters.toString()}`, signal));
  const shown = boxes.get(signal);
  const box = h("div", { class: "graphs", "data-keep": true });
  if (!shown) boxes.set(signal, box);
  void import("./graph.js").then(({ draw }) => { if (!signal.aborted) draw(shown ?? box, all); });
  return box; /* at an update, the one that is shown stays */
}

interface Explanation {
  readonly no_route: string;
  readonly depends_on: readonly { readonly service: string; readonly satisfied: boolean; readonly reason: string }[];
  readonly instances: readonly { readonly id: string; readonly receives_not: string; readonly node: string; readonly verdicts: readonly { readonly node: string; readonly fits: boolean; readonly reason: string }[] }[];
}

/** Why instances wait, or get no requests. */
export async function reasonsOf(project: string, name: string, signal: AbortSignal): Promise<readonly string[]> {
  const why = await get<Explanation>(pathOf("services", project, name, "/explain"), signal);
  return [
    ...why.depends_on.filter((other) => !other.satisfied).map((other) => `waits for ${other.service}: ${other.reason}`),
    ...why.instances.filter((i) => !i.node).flatMap((i) => i.verdicts.filter((v) => !v.fits).map((v) => `${i.id} can't run on ${v.node}: ${v.reason}`)),
    ...why.instances.filter((i) => i.receives_not).map((i) => `${i.id} gets no requests: ${i.receives_not}`),
    ...(why.no_route ? [`no requests arrive: ${why.no_route}`] : []),
  ];
}
