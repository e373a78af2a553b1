/** Graphs of what a service has used, from the history that the masters keep, with its deploys marked. */
import type { VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Schema } from "../../api/types.js";
import { navigate, setQuery } from "../../ui/address.js";
import { Choice } from "../../ui/form.js";
import { size } from "../../ui/format.js";
import { rangeLogAddress } from "../../ui/log_address.js";
import { Notice } from "../../ui/notice.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { createPlot, type PlotData } from "./plot.js";
import type { TabProps } from "./tab.js";

/** The history gets a value in this time. */
const HISTORY_MS = 15000;
/** A new service's graph is not stretched over fewer values. */
const VALUES_MIN = 16;
/** A sample describes up to this many seconds before its time, because nodes report periodically. */
const REPORT_DELAY = 30;
const DATE_AND_TIME = new Intl.DateTimeFormat(undefined, { month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", hourCycle: "h23" });

const figure = (unit: string) => (value: number): string => `${Number(value.toPrecision(value < 100 ? 2 : 3))}${unit}`;
const METRICS = {
  requests_rate: { title: "Requests", format: figure("/s"), least: 1, binary: false },
  errors_rate: { title: "Failed requests", format: figure("/s"), least: 1, binary: false },
  p99_ms: { title: "Latency (p99)", format: figure(" ms"), least: 10, binary: false },
  cpu: { title: "CPU (cores)", format: figure(""), least: 0.1, binary: false },
  memory: { title: "Memory", format: size, least: 1 << 20, binary: true },
  net_rx_rate: { title: "Received per second", format: size, least: 1024, binary: true },
  net_tx_rate: { title: "Sent per second", format: size, least: 1024, binary: true },
} as const;

type Metric = keyof typeof METRICS;

interface GraphProps {
  readonly service: string;
  readonly metric: Metric;
  readonly data: PlotData;
  /** In seconds. */
  readonly interval: number;
}

function Graph({ service, metric, data, interval }: GraphProps): VNode {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<ReturnType<typeof createPlot>>(undefined);
  const [hovered, setHovered] = useState<number>();
  const { title, format } = METRICS[metric];

  const logsAt = (index: number): string => {
    const start = data.times[index] ?? 0;
    return rangeLogAddress(service, start - REPORT_DELAY, start + interval);
  };
  const currentLogsAt = useRef(logsAt);
  currentLogsAt.current = logsAt;

  useLayoutEffect(() => {
    if (box.current) plot.current = createPlot(box.current, { ...METRICS[metric], onHover: setHovered, onSelect: (index) => { navigate(currentLogsAt.current(index)); } });
    return plot.current?.destroy;
  }, [metric]);
  useLayoutEffect(() => { plot.current?.show(data); }, [data]);

  const highest = Math.max(...data.peaks.filter((one) => one !== null));
  const peakIndex = hovered ?? data.peaks.lastIndexOf(highest);
  const peak = data.peaks[peakIndex];
  const value = hovered === undefined ? data.values.slice(-3).findLast((one) => one !== null) : data.values[hovered];
  const time = hovered === undefined ? undefined : data.times[hovered];
  const summary = `${title}: ${highest >= 0 ? `peak ${format(highest)}` : "no values"}${data.marks.length ? `; deploys: ${data.marks.map((mark) => mark.label).join(", ")}` : ""}`;

  return (
    <figure class="card graph">
      <figcaption>
        <span class="dim">{time === undefined ? title : DATE_AND_TIME.format(time * 1000)}</span>
        {typeof peak === "number" && <a class="second dim" href={logsAt(peakIndex)} title={`${title}: logs at the peak`}>peak {format(peak)}</a>}
        <strong>{typeof value === "number" ? format(value) : "–"}</strong>
      </figcaption>
      <div class="plot" ref={box} role="img" aria-label={summary} />
    </figure>
  );
}

function dataOf(history: Schema<"MetricsHistory">, metric: Metric, revisions: readonly Schema<"Revision">[]): PlotData {
  const start = Date.parse(history.start ?? "") / 1000;
  const length = history.series[0]?.values.length ?? 0;
  const firstKnown = Math.min(length, ...history.series.map(({ values }) => values.findIndex((value) => value !== null)).filter((index) => index >= 0));
  const first = Math.max(0, Math.min(firstKnown - 2, length - VALUES_MIN));
  /* One step more, for a deploy after the last value. */
  const times = Array.from({ length: length && length - first + 1 }, (_, i) => start + (first + i) * history.interval);
  const series = history.series.find((one) => one.metric === metric);
  const visible = (all: readonly (number | null)[] = []): (number | null)[] => times.map((_, i) => all[first + i] ?? null);
  const marks = revisions.map(({ number, created }) => ({ time: Date.parse(created ?? "") / 1000, label: `r${number}` })).filter(({ time }) => time >= (times[0] ?? Infinity) && time <= (times.at(-1) ?? 0));
  return { times, values: visible(series?.values), peaks: visible(series?.peaks), marks: marks.reverse() };
}

export function Graphs({ id, at, detail, since, metrics }: TabProps & { readonly since: string; readonly metrics: readonly Metric[] }): VNode {
  const history = useLive("/metrics/history", { service: id, project: at.project, since, peaks: true }, HISTORY_MS);
  const layout = metrics.length > 3 ? "graphs large" : "graphs";
  return (
    <Loaded of={history}>
      {(data) => (
        <>
          {data.warnings.map((warning) => <Notice key={warning} tone="warning">{warning}</Notice>)}
          {data.series.length
            ? <div class={layout}>{metrics.map((metric) => <Graph key={metric} service={id} metric={metric} interval={data.interval} data={dataOf(data, metric, detail.revisions)} />)}</div>
            : <p class="table none">No metrics yet. Metrics are collected every 15 seconds while an instance is running.</p>}
        </>
      )}
    </Loaded>
  );
}

export function GraphsTab(props: TabProps): VNode {
  const since = props.query.get("since") ?? "1h";
  const ofRequests: readonly Metric[] = props.detail.addresses.length ? ["requests_rate", "errors_rate", "p99_ms"] : [];
  return (
    <>
      <div class="row spread">
        <Choice label="Period" value={since} onChange={(next) => { setQuery("since", next); }} options={[["1h", "1 hour"], ["6h", "6 hours"], ["24h", "1 day"], ["7d", "7 days"], ["30d", "30 days"]]} />
        <span class="second dim">Thin lines show peaks, and dashed lines mark deploys. Click a point to see its logs.</span>
      </div>
      <Graphs {...props} since={since} metrics={[...ofRequests, "cpu", "memory", "net_rx_rate", "net_tx_rate"]} />
    </>
  );
}
