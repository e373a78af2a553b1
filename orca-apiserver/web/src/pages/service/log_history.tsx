/** The result of a search in the log history, with notices about lines that may be missing. */
import type { VNode } from "preact";
import { useEffect, useMemo, useRef } from "preact/hooks";
import { changedQuery } from "../../ui/address.js";
import { count } from "../../ui/format.js";
import { Words } from "../../ui/links.js";
import { ErrorNotice, Notice } from "../../ui/notice.js";
import { LINES_SEARCHED, literalPattern, nanoseconds, oneNanosecondAfter, textOf, useLogSearch, type LogEvent, type LogSource, type SearchResult } from "./log_search.js";
import { Output } from "./stream.js";

const PAGE_LINES = 1000;
const UNIT_SECONDS = new Map([["s", 1], ["m", 60], ["h", 3600], ["d", 86400]]);
const DATE_AND_TIME = new Intl.DateTimeFormat(undefined, { month: "short", day: "2-digit", hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23" });

function isFailure({ kind }: LogEvent): boolean {
  return kind === "failed";
}

export function LogNotes({ notes }: { readonly notes: readonly LogEvent[] }): VNode | null {
  if (!notes.length) return null;

  const hasFailed = notes.some(isFailure);
  return (
    <Notice tone={hasFailed ? "bad" : "warning"} title={hasFailed ? "The search failed" : "Some lines may be missing"} alert>
      {[...new Set(notes.map(textOf))].map((text) => <p key={text}><Words text={text} /></p>)}
    </Notice>
  );
}

function lineView(line: LogEvent, index: number): VNode {
  const { time, instance, revision, node, stream } = line;
  const origin = [instance.split("/").pop(), revision && `r${revision}`, node].filter(Boolean).join(" ");
  return (
    <div key={index} class={stream === "stderr" ? "log-line bad-text" : "log-line"}>
      {time && <a class="dim" href={changedQuery({ at: time, since: "", until: "", search: "", stderr: "" })} title={`Show the lines around ${time}`}><time dateTime={time}>{DATE_AND_TIME.format(new Date(time))}</time></a>}
      <span class="dim"> {origin} </span>{textOf(line)}
    </div>
  );
}

function Marker({ at }: { readonly at: string }): VNode {
  const marker = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const box = marker.current?.parentElement;
    if (marker.current && box) box.scrollBy(0, marker.current.getBoundingClientRect().top - box.getBoundingClientRect().top - box.clientHeight / 2);
  }, [at]);
  return <div ref={marker} class="log-marker">{new Date(at).toLocaleString()}</div>;
}

function linesView(lines: readonly LogEvent[], at: string | undefined): VNode[] {
  if (!lines.length) return [<div key="none" class="log-line dim">No lines found.</div>];

  const views = lines.map(lineView);
  if (at) views.splice(lines.filter(({ time }) => nanoseconds(time) < nanoseconds(at)).length, 0, <Marker key="marker" at={at} />);
  return views;
}

/** A relative start would move past the fixed end of an older page. */
function absoluteSince(since = ""): string {
  const [, amount, unit = ""] = /^(\d{1,5})([smhd])$/.exec(since) ?? [];
  const seconds = UNIT_SECONDS.get(unit);
  return seconds ? new Date(Date.now() - Number(amount) * seconds * 1000).toISOString() : since;
}

/** Pages overlap by a line, so that lines with the same timestamp are not skipped. */
function Paging({ result: { lines, hasOlder, hasNewer }, since, isAround }: { readonly result: SearchResult; readonly since: string | undefined; readonly isAround: boolean }): VNode {
  const start = useMemo(() => absoluteSince(since), [since]);
  const oldest = lines[0]?.time;
  const newest = lines.at(-1)?.time;
  return (
    <>
      {hasOlder && oldest && <a class="button small" href={changedQuery(isAround ? { at: oldest } : { since: start, until: oneNanosecondAfter(oldest) })}>Older lines</a>}
      {hasNewer && newest && <a class="button small" href={changedQuery({ at: newest })}>Newer lines</a>}
    </>
  );
}

function summary({ lines, hasOlder }: SearchResult, shown: number, isAround: boolean): string {
  const total = count(lines.length, "line");
  if (shown < lines.length) return `${shown} on stderr among ${total}`;
  return hasOlder && !isAround ? `The newest ${total}` : total;
}

export function LogHistory({ label, source, query, short }: { readonly label: string; readonly source: LogSource; readonly query: URLSearchParams; readonly short?: boolean }): VNode {
  const { search = "", since, until, at, regex, stderr } = Object.fromEntries(query) as Partial<Record<string, string>>;
  const filter = search ? { grep: regex ? search : literalPattern(search), ignore_case: true } : {};
  const { result, error, repeat } = useLogSearch({ ...source, ...filter, since: since === "all" ? undefined : since, until, limit: stderr ? LINES_SEARCHED : PAGE_LINES }, at);

  const shown = useMemo(() => result?.lines.filter(({ stream }) => !stderr || stream === "stderr"), [result, stderr]);
  const views = useMemo(() => shown && linesView(shown, at), [shown, at]);
  if (error !== undefined) return <ErrorNotice error={error} onRetry={repeat} />;
  if (result?.lines.length === 0 && result.notes.some(isFailure)) return <LogNotes notes={result.notes} />;

  return (
    <>
      {result && <LogNotes notes={result.notes} />}
      <div class="row">
        <span class="dim" role="status">{result && shown ? summary(result, shown.length, Boolean(at)) : "Searching…"}</span>
        <span class="row total">
          {result && <Paging result={result} since={since} isAround={Boolean(at)} />}
          <button type="button" class="small" onClick={repeat}>Refresh</button>
        </span>
      </div>
      <Output key={Boolean(result)} label={label} short={short}>{views}</Output>
    </>
  );
}
