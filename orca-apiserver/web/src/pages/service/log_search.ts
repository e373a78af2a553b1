/** Searches the log history on the server. */
import { useEffect, useState } from "preact/hooks";
import { follow, urlOf } from "../../api/client.js";
import type { Parameters } from "../../api/types.js";
import { plain } from "./stream.js";

export type LogSource = Parameters<"GET", "/services/{name}/logs">;

const CONTEXT_LINES = 250;
const POSIX_SYNTAX = /\[:[a-z]+:\]|\\[<>]/; /* JavaScript reads these as literal text */
export const LINES_SEARCHED = 5000;

/** The data of the events "log" and "note". */
export interface LogEvent {
  readonly instance: string;
  readonly time?: string;
  readonly stream?: string;
  readonly text?: string;
  readonly base64?: string;
  readonly node?: string;
  readonly revision?: number;
  readonly kind?: string;
}

export interface SearchResult {
  readonly lines: readonly LogEvent[];
  readonly notes: readonly LogEvent[];
  readonly hasOlder: boolean;
  readonly hasNewer: boolean;
}

export function textOf({ text, base64 = "" }: LogEvent): string {
  return plain(text ?? new TextDecoder().decode(Uint8Array.from(atob(base64), (c) => c.charCodeAt(0))));
}

/** A POSIX extended regular expression that matches exactly this text. */
export function literalPattern(text: string): string {
  return text.replace(/[\\.[\]()*+?{}|^$]/g, "\\$&");
}

/** Log timestamps are more precise than Date. Returns 0 for an invalid time. */
export function nanoseconds(time = ""): bigint {
  const fraction = /\.(\d{1,9})/.exec(time)?.[1] ?? "";
  return BigInt(Math.floor(Date.parse(time) / 1000) || 0) * 1000000000n + BigInt(fraction.padEnd(9, "0"));
}

export function oneNanosecondAfter(time: string): string {
  const next = nanoseconds(time) + 1n;
  return `${new Date(Number(next / 1000000n)).toISOString().slice(0, 20)}${String(next % 1000000000n).padStart(9, "0")}Z`;
}

/** The server can only limit a search to its newest lines. For the first `max` lines, this closes the stream early. */
async function search(source: LogSource, signal: AbortSignal, from = 0n, max = Infinity): Promise<SearchResult> {
  const result = { lines: [] as LogEvent[], notes: [] as LogEvent[], hasOlder: false, hasNewer: false, isComplete: false };
  const request = new AbortController();
  signal.addEventListener("abort", () => { request.abort(); });

  const onEvent = (name: string, data: unknown): void => {
    const event = data as LogEvent;
    if (name === "end") result.isComplete = true;
    if (name === "note" && event.kind === "limit") result.hasOlder = true;
    else if (name === "note") result.notes.push(event);
    if (name !== "log" || nanoseconds(event.time) < from) return;

    result.hasNewer = result.lines.length === max;
    if (result.hasNewer) request.abort();
    else result.lines.push(event);
  };

  try {
    await follow("GET", urlOf("GET", "/services/{name}/logs", { ...source, events: true, history: true }), undefined, onEvent, request.signal);
  } catch (error) {
    if (!result.hasNewer) throw error;
  }

  if (!result.isComplete && !result.hasNewer) throw new Error("The search was interrupted before it completed.");
  return result;
}

function isUnsearched({ kind }: LogEvent): boolean {
  return kind === "unstored" || kind === "unsupported";
}

/** Nodes search only their history. If they report other lines, the browser searches the newest of those. */
async function searchNewest(source: LogSource, signal: AbortSignal): Promise<SearchResult> {
  const stored = await search(source, signal);
  if (!source.grep || POSIX_SYNTAX.test(source.grep) || !stored.notes.some(isUnsearched)) return stored;

  const pattern = new RegExp(source.grep, "i");
  const recent = await search({ ...source, grep: undefined, limit: LINES_SEARCHED }, signal);
  const keyOf = ({ instance, time, stream }: LogEvent): string => [instance, time, stream].join();
  const known = new Set(stored.lines.map(keyOf));
  const found = [...stored.lines, ...recent.lines.filter((line) => !known.has(keyOf(line)) && pattern.test(textOf(line)))];
  const lines = found.sort((a, b) => Number(nanoseconds(a.time) - nanoseconds(b.time))).slice(-(source.limit ?? Infinity));

  const notes = [...stored.notes.filter((note) => !isUnsearched(note)), ...recent.notes];
  if (recent.hasOlder) notes.push({ instance: "", text: `Outside the log history, only the newest ${LINES_SEARCHED} lines were searched.` });
  return { lines, notes, hasOlder: stored.hasOlder || lines.length < found.length, hasNewer: false };
}

/** Notes follow the lines, so a stream that was closed early is repeated up to its last line. */
async function searchAfter(source: LogSource, at: string, signal: AbortSignal): Promise<SearchResult> {
  const range = { ...source, since: at, until: undefined, limit: undefined };
  const first = await search(range, signal, nanoseconds(at), CONTEXT_LINES);
  const last = first.lines.at(-1)?.time;
  if (!first.hasNewer || !last) return first;

  const { notes } = await search({ ...range, until: oneNanosecondAfter(last) }, signal);
  return { ...first, notes };
}

async function searchAround(source: LogSource, at: string, signal: AbortSignal): Promise<SearchResult> {
  const [before, after] = await Promise.all([
    searchNewest({ ...source, since: undefined, until: at, limit: CONTEXT_LINES }, signal),
    searchAfter(source, at, signal),
  ]);
  return { lines: [...before.lines, ...after.lines], notes: [...before.notes, ...after.notes], hasOlder: before.hasOlder, hasNewer: after.hasNewer };
}

export interface Search {
  /** Both are undefined while the search runs. */
  readonly result?: SearchResult;
  readonly error?: unknown;
  readonly repeat: () => void;
}

/** With `at`, finds the lines before and after that time. */
export function useLogSearch(source: LogSource, at?: string): Search {
  const [attempt, setAttempt] = useState(0);
  const [outcome, setOutcome] = useState<{ readonly key: string; readonly result?: SearchResult; readonly error?: unknown }>();
  /* Callers pass a new object on each render, so the effect depends on its serialized value. */
  const key = JSON.stringify([source, at, attempt]);

  useEffect(() => {
    const [parameters, around] = JSON.parse(key) as [LogSource, string | null];
    const leaving = new AbortController();
    const { signal } = leaving;
    (around ? searchAround(parameters, around, signal) : searchNewest(parameters, signal)).then(
      (result) => { if (!signal.aborted) setOutcome({ key, result }); },
      (error: unknown) => { if (!signal.aborted) setOutcome({ key, error }); },
    );
    return () => { leaving.abort(); };
  }, [key]);

  return { ...(outcome?.key === key && outcome), repeat: () => { setAttempt(attempt + 1); } };
}
