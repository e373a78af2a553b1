/** The log of a service or job and the requests to a service: live, or from the log history. */
import type { ComponentChildren, VNode } from "preact";
import { urlOf } from "../../api/client.js";
import { address, setQueries, setQuery, type PageProps } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { Choice, matches, type Option } from "../../ui/form.js";
import { count } from "../../ui/format.js";
import { PageHeader } from "../../ui/layout.js";
import { Notice } from "../../ui/notice.js";
import { rangeOf, SearchField, TimeRange, Toggle } from "./log_controls.js";
import { LogHistory } from "./log_history.js";
import { LINES_SEARCHED, textOf, type LogEvent, type LogSource } from "./log_search.js";
import { Output, useStream } from "./stream.js";
import { numberOf, type TabProps } from "./tab.js";

const LINES_AT_FIRST = 200;
const LINES_SHOWN = 1000;
const SAVED_TAIL_EVENTS = 13; /* ten lines and their notes */
const CLOCK = new Intl.DateTimeFormat(undefined, { hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23" });

interface Line {
  readonly text: string;
  readonly isError: boolean;
  /** Made once, so that a new line does not redraw the others. */
  readonly view: VNode;
}

let lineCount = 0;

function lineOf(event: LogEvent, text: string, isError: boolean, source: string): Line {
  const time = event.time ? <time class="dim" dateTime={event.time} title={event.time}>{CLOCK.format(new Date(event.time))} </time> : null;
  return { text: `${source} ${text}`, isError, view: <div key={lineCount++} class={isError ? "log-line bad-text" : "log-line"}>{time}{source && <span class="dim">{source} </span>}{text}</div> };
}

function parseOutput(name: string, data: unknown): Line | undefined {
  const event = data as LogEvent;
  if (name === "note") return lineOf(event, textOf(event), true, "orca:");
  return name === "log" ? lineOf(event, textOf(event), event.stream === "stderr", event.instance.split("/").pop() ?? "") : undefined;
}

/** A request's line is: time, client, status, method, address, duration, size, instance. */
function parseRequest(name: string, data: unknown): Line | undefined {
  if (name !== "log") return parseOutput(name, data);
  const event = data as LogEvent;
  const text = textOf(event).replace(/^\d{4}-\S+Z /, "");
  return lineOf(event, text, !/^\S+ [123]\d\d /.test(text), "");
}

interface LogProps {
  readonly label: string;
  readonly source: LogSource;
  readonly query: URLSearchParams;
  readonly short?: boolean;
  /** More controls. */
  readonly children?: ComponentChildren;
}

function emptyText(source: LogSource, isFiltered: boolean): string {
  if (isFiltered) return "No line matches.";
  return source.requests ? "No requests yet." : "No output.";
}

/** The access log has no history, so the browser filters its recent lines. */
function LiveLog({ label, source, query, short }: LogProps): VNode {
  const filter = query.get("search") ?? "";
  const onlyErrors = query.has(source.requests ? "failed" : "stderr");
  const isFiltered = filter !== "" || onlyErrors;

  const url = urlOf("GET", "/services/{name}/logs", { ...source, follow: true, tail: isFiltered ? LINES_SEARCHED : LINES_AT_FIRST });
  const { items, state, error } = useStream(url, { parse: source.requests ? parseRequest : parseOutput, max: LINES_SEARCHED, endless: !source.run });
  const found = items.filter((line) => (!onlyErrors || line.isError) && matches(filter, line.text));
  const idleTone = error ? "warning" : "neutral";

  /* Once the container is removed, the stream of a run has only its saved tail. */
  if (source.run && state === "ended" && items.length <= SAVED_TAIL_EVENTS) return <LogHistory label={label} source={source} query={query} short={short} />;

  return (
    <>
      {error && <Notice tone={state === "refused" ? "bad" : "warning"} alert>{error}</Notice>}
      <div class="row" role="status">
        <Badge tone={state === "live" ? "good" : idleTone}>{state}</Badge>
        {isFiltered && <span class="dim">{found.length} of the last {count(items.length, "line")}</span>}
      </div>
      <Output label={label} short={short}>{found.length ? found.slice(-LINES_SHOWN).map((line) => line.view) : <div class="log-line dim">{state !== "connecting" && emptyText(source, isFiltered)}</div>}</Output>
    </>
  );
}

export function Log({ children, ...props }: LogProps): VNode {
  const { source, query } = props;
  if (source.requests) {
    return <><div class="row"><SearchField label="Search requests" query={query} /><Toggle label="Only failed" name="failed" query={query} /></div><LiveLog {...props} /></>;
  }

  const canFollow = !source.previous && !source.release;
  return (
    <>
      <div class="row">
        <SearchField label="Search logs" query={query} />
        <TimeRange query={query} canFollow={canFollow} />
        {children}
        <Toggle label="Regex" name="regex" query={query} />
        <Toggle label="Only stderr" name="stderr" query={query} />
      </div>
      {rangeOf(query, canFollow) === "live" ? <LiveLog {...props} /> : <LogHistory {...props} />}
    </>
  );
}

function Select({ label, name, all, options, query }: { readonly label: string; readonly name: string; readonly all: string; readonly options: readonly string[]; readonly query: URLSearchParams }): VNode {
  const value = query.get(name) ?? "";
  return (
    <select aria-label={label} value={value} onChange={(event) => { setQuery(name, event.currentTarget.value); }}>
      <option value="">{all}</option>
      {[...new Set([...options, value])].filter(Boolean).map((one) => <option key={one} value={one}>{label} {one}</option>)}
    </select>
  );
}

export function LogsTab({ at, id, detail, spec, query }: TabProps): VNode {
  const kinds: readonly Option<string>[] = [["", "Output"], ["requests", "Requests"], ["previous", "Removed instances"], ...(spec.release ? [["release", "Release command"] as const] : [])];
  const kind = query.get("show") ?? "";
  const sidecars = (spec.containers ?? []).map((one) => one.name ?? "");
  const source = kind === "requests" ? { requests: true } : kind === "previous" ? { previous: true } : kind === "release" ? { release: true }
    : { instance: query.get("instance") ?? undefined, container: query.get("container") ?? undefined };
  return (
    <>
      <div class="row"><Choice label="Log type" value={kind} onChange={(next) => { setQueries({ show: next, search: "" }); }} options={kinds} /></div>
      <Log key={kind} label={`Logs for ${id}`} source={{ ...at, ...source }} query={query}>
        {!kind && <Select label="Instance" name="instance" all="All instances" options={detail.instances.map(numberOf)} query={query} />}
        {!kind && (sidecars.length > 0 || query.has("container")) && <Select label="Sidecar" name="container" all="Main container" options={sidecars} query={query} />}
      </Log>
    </>
  );
}

/** The log alone, of a service or of a job. */
export function LogPage({ parts: [project = "", name = ""], query }: PageProps): VNode {
  const instance = query.get("instance") ?? undefined;
  const container = query.get("container") ?? undefined;
  const run = Number(query.get("run")) || undefined;
  const title = `Logs for ${project}/${name}${instance ? `.${instance}` : ""}${run ? ` (run ${run})` : ""}`;
  return <><PageHeader title={title} crumbs={[{ title: "Projects", href: address("projects") }, { title: project, href: address("project", project) }]} /><Log label={title} source={{ name, project, instance, container, run }} query={query} /></>;
}
