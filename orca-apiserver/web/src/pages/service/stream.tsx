/** Streams of text from the API, and the box that shows them. */
import type { ComponentChildren, VNode } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { ApiError, errorText, follow } from "../../api/client.js";

const RETRY_MS = 3000;
const BATCH_MS = 100;
const AT_END_PIXELS = 40;
/* Colors and other commands for terminals. */
const ESCAPES = /\u001b(?:\[[0-?]*[ -/]*[@-~]|\][^\u0007\u001b]*(?:\u0007|\u001b\\)?|[@-Z\\-_])/g;

export function plain(text: string): string {
  return text.replace(ESCAPES, "");
}

export interface Stream<T> {
  readonly items: readonly T[];
  readonly state: "connecting" | "live" | "ended" | "reconnecting" | "refused";
  readonly error: string;
}

function useVisible(): boolean {
  const [visible, setVisible] = useState(!document.hidden);
  useEffect(() => {
    const changed = (): void => { setVisible(!document.hidden); };
    document.addEventListener("visibilitychange", changed);
    return () => { document.removeEventListener("visibilitychange", changed); };
  }, []);
  return visible;
}

interface StreamOptions<T> {
  /** The item of an event, if it has one. Must be the same function at each call. */
  readonly parse: (name: string, data: unknown) => T | undefined;
  /** So many of the newest items are kept. */
  readonly max: number;
  /** The server should never end it. */
  readonly endless: boolean;
}

/** Follows the events of a URL while the page is visible. Each new connection begins anew, and replaces the items. */
export function useStream<T>(url: string, { parse, max, endless }: StreamOptions<T>): Stream<T> {
  const [stream, setStream] = useState<Stream<T>>({ items: [], state: "connecting", error: "" });
  const visible = useVisible();
  useEffect(() => {
    if (!visible) return undefined;
    const leaving = new AbortController();
    let items: T[] = [];
    let batch = 0;
    let retry = 0;
    const show = (state: Stream<T>["state"], error = ""): void => {
      clearTimeout(batch);
      batch = 0;
      items = items.slice(-max);
      if (!leaving.signal.aborted) setStream({ items: [...items], state, error });
    };
    const reconnect = (error: string): void => {
      show("reconnecting", error);
      if (!leaving.signal.aborted) retry = window.setTimeout(connect, RETRY_MS);
    };
    const connect = (): void => {
      let isNew = true;
      const add = (name: string, data: unknown): void => {
        if (isNew) items = [];
        isNew = false;
        const item = parse(name, data);
        if (item !== undefined) items.push(item);
        batch ||= window.setTimeout(() => { show("live"); }, BATCH_MS);
      };
      follow("GET", url, undefined, add, leaving.signal).then(() => { if (endless) reconnect("The connection was closed."); else show("ended"); }, (error: unknown) => {
        if (error instanceof ApiError && error.status >= 400 && error.status < 429) show("refused", error.message);
        else reconnect(errorText(error));
      });
    };
    connect();
    return () => {
      leaving.abort();
      clearTimeout(batch);
      clearTimeout(retry);
    };
  }, [url, parse, max, endless, visible]);
  return stream;
}

/** Stays at its end while lines are added, unless the reader has scrolled up. */
export function Output({ label, short, children }: { readonly label: string; readonly short?: boolean; readonly children: ComponentChildren }): VNode {
  const box = useRef<HTMLDivElement>(null);
  const isAtEnd = useRef(true);
  useLayoutEffect(() => { if (isAtEnd.current) box.current?.scrollTo(0, box.current.scrollHeight); });
  const scrolled = ({ currentTarget: { scrollHeight, scrollTop, clientHeight } }: { readonly currentTarget: HTMLElement }): void => { isAtEnd.current = scrollHeight - scrollTop - clientHeight < AT_END_PIXELS; };
  return <div ref={box} class={short ? "output short" : "output"} role="log" aria-live="off" aria-label={label} tabIndex={0} onScroll={scrolled}>{children}</div>;
}
