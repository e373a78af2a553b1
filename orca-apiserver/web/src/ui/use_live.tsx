/** The hook that loads an answer of the API and keeps it current, and what is shown until it is there. */
import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useReducer } from "preact/hooks";
import { urlOf, type ApiError } from "../api/client.js";
import { REFRESH_MS, reload, snapshotOf, subscribe } from "../api/live.js";
import type { Answer, Parameters, Path } from "../api/types.js";
import { ErrorNotice } from "./notice.js";

export interface Live<T> {
  /** The last answer; undefined before the first. */
  readonly data: T | undefined;
  /** Of the last request. */
  readonly error: ApiError | undefined;
  /** `data` is there, but the last request has failed. The frame says so above the page. */
  readonly stale: boolean;
  readonly reload: () => void;
}

/** For `every`: what changes only with an event of the cluster. */
export { ON_EVENTS } from "../api/live.js";
/** For `every`: one request, and others only by reload(). */
export const ONCE = Infinity;
/** For `every`: what seldom changes, or is costly. Events of the cluster don't load it again; changes from this page do. */
export const SLOWLY = 60000;

export function useRedraw(): () => void {
  return useReducer((count: number) => count + 1, 0)[1] as () => void;
}

/** Loads again every five seconds, after events of the cluster, and after changes from this page. With null for the parameters, it loads nothing. */
export function useLive<P extends Path<"GET">>(path: P, parameters: Parameters<"GET", P> | null, every = REFRESH_MS): Live<Answer<"GET", P>> {
  const url = parameters ? urlOf("GET", path, parameters) : undefined;
  const redraw = useRedraw();
  useLayoutEffect(() => (url === undefined ? undefined : subscribe(url, every, () => { redraw(); })), [url, every, redraw]);
  const { data, error } = snapshotOf(url);
  return { data: data as Answer<"GET", P> | undefined, error, stale: error !== undefined && data !== undefined, reload: () => { if (url) reload(url); } };
}

export function Loading(): VNode {
  return <div class="loading" role="status" aria-label="Loading"><span /><span /><span /></div>;
}

/** Its child's result once there is an answer; before that a placeholder, or the error. */
export function Loaded<T>({ of, children }: { readonly of: Live<T>; readonly children: (data: T) => ComponentChildren }): VNode {
  if (of.data !== undefined) return <>{children(of.data)}</>;
  return of.error ? <ErrorNotice error={of.error} onRetry={of.reload} /> : <Loading />;
}
