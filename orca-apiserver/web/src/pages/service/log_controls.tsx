/** The controls of a log. Their state is in the URL. */
import type { VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { setQueries, setQuery } from "../../ui/address.js";
import { Filter } from "../../ui/form.js";

const TYPING_MS = 400;
const HOUR_MS = 3600000;
const PRESETS = new Map([["15m", "Last 15 minutes"], ["1h", "Last hour"], ["24h", "Last 24 hours"], ["7d", "Last 7 days"], ["all", "All history"]]);

interface QueryProps {
  readonly query: URLSearchParams;
}

/** A value that is committed after a pause in typing, because each change starts a search on every node. */
function useDraft(name: string, value: string, commit: (name: string, draft: string) => void): readonly [string, (draft: string) => void] {
  const [draft, setDraft] = useState(value);
  useLayoutEffect(() => { setDraft(value); }, [value]);
  useLayoutEffect(() => {
    if (draft === value) return undefined;
    const timer = setTimeout(() => { commit(name, draft); }, TYPING_MS);
    return () => { clearTimeout(timer); };
  }, [name, draft, value, commit]);
  return [draft, setDraft];
}

export function SearchField({ label, query }: QueryProps & { readonly label: string }): VNode {
  const [text, setText] = useDraft("search", query.get("search") ?? "", setQuery);
  return <Filter label={label} value={text} onChange={setText} />;
}

export function Toggle({ label, name, query }: QueryProps & { readonly label: string; readonly name: string }): VNode {
  return <label class="check"><input type="checkbox" name={name} checked={query.has(name)} onChange={(event) => { setQuery(name, event.currentTarget.checked ? "1" : ""); }} />{label}</label>;
}

/** The value of a datetime-local input, in the browser's time zone. Empty unless `time` is a timestamp. */
function localTime(time: string): string {
  const date = new Date(time);
  if (!/^\d{4}-/.test(time) || Number.isNaN(date.getTime())) return "";
  return new Date(date.getTime() - date.getTimezoneOffset() * 60000).toISOString().slice(0, 19);
}

function setTimeQuery(name: string, local: string): void {
  const ms = Date.parse(local);
  if (ms > 0) setQuery(name, new Date(ms).toISOString()); /* not while a part is empty or the year is incomplete */
}

function TimeField({ label, name, query }: QueryProps & { readonly label: string; readonly name: string }): VNode {
  const [time, setTime] = useDraft(name, localTime(query.get(name) ?? ""), setTimeQuery);
  return <label class="row"><span class="dim">{label}</span><input type="datetime-local" name={name} step={1} max="9999-12-31T23:59:59" value={time} onInput={(event) => { setTime(event.currentTarget.value); }} /></label>;
}

/** "live", "at", "custom" or a preset. */
export function rangeOf(query: URLSearchParams, canFollow: boolean): string {
  const since = query.get("since");
  if (query.get("at")) return "at";
  if (query.get("until")) return "custom";
  if (since) return PRESETS.has(since) ? since : "custom";
  return canFollow && !query.get("search") ? "live" : "all";
}

function selectRange(range: string): void {
  const cleared = { since: "", until: "", at: "" };
  const now = new Date();

  if (range === "live") setQueries({ ...cleared, search: "" });
  else if (range === "at") setQueries({ ...cleared, at: now.toISOString() });
  else if (range === "custom") setQueries({ ...cleared, since: new Date(now.getTime() - HOUR_MS).toISOString(), until: now.toISOString() });
  else setQueries({ ...cleared, since: range });
}

export function TimeRange({ query, canFollow }: QueryProps & { readonly canFollow: boolean }): VNode {
  const range = rangeOf(query, canFollow);
  return (
    <>
      <select aria-label="Time range" name="range" value={range} onChange={(event) => { selectRange(event.currentTarget.value); }}>
        {canFollow && <option value="live">Live</option>}
        {[...PRESETS].map(([value, title]) => <option key={value} value={value}>{title}</option>)}
        <option value="custom">Custom range</option>
        <option value="at">Around a time</option>
      </select>
      {range === "at" && <TimeField label="Time" name="at" query={query} />}
      {range === "custom" && <><TimeField label="From" name="since" query={query} /><TimeField label="To" name="until" query={query} /></>}
    </>
  );
}
