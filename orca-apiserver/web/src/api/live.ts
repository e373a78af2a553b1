/** Keeps the answers of GET routes current while a visible page shows them. Components that ask for the same URL share its requests, and all share one
 * stream of the cluster's events. A hidden page asks for nothing. */
import { ApiError, apiEvents, errorText, request } from "./client.js";

export const REFRESH_MS = 5000;
/** Answers with an interval up to this one are also loaded after events of the cluster. */
export const ON_EVENTS = 30000;
/** Events come in bursts: one request follows each burst, and at most one a second. */
const AFTER_EVENT_MS = 250;
const MIN_GAP_MS = 1000;
const TIMEOUT_MS = 15000;
/** For the next page, which often needs the same answer. */
const KEEP_MS = 1000;

export interface Snapshot {
  readonly data: unknown;
  /** Of the last request. */
  readonly error: ApiError | undefined;
  /** When `data` was received. */
  readonly time: number;
}

interface Resource {
  snapshot: Snapshot;
  text: string;
  /** Each listener with its interval; Infinity for one that wants a single answer. */
  readonly listeners: Map<() => void, number>;
  timer: number;
  due: number;
  asked: number;
  loading: boolean;
  /** Something has changed since the running request began. */
  again: boolean;
}

const NOTHING: Snapshot = { data: undefined, error: undefined, time: 0 };
const resources = new Map<string, Resource>();
const staleListeners = new Set<() => void>();
let events: EventSource | undefined;

function intervalOf(resource: Resource): number {
  return Math.min(...resource.listeners.values());
}

function schedule(url: string, resource: Resource, ms: number): void {
  if (document.hidden || !resource.listeners.size || Date.now() + ms >= resource.due) return;
  clearTimeout(resource.timer);
  resource.due = Date.now() + ms;
  resource.timer = window.setTimeout(() => void load(url, resource), ms);
}

function unschedule(resource: Resource): void {
  clearTimeout(resource.timer);
  resource.due = Infinity;
}

async function load(url: string, resource: Resource): Promise<void> {
  unschedule(resource);
  resource.again = resource.loading;
  if (resource.loading) return;
  resource.loading = true;
  resource.asked = Date.now();
  try {
    const text = await (await request("GET", url, { signal: AbortSignal.timeout(TIMEOUT_MS * (intervalOf(resource) > ON_EVENTS ? 4 : 1)) })).text();
    resource.snapshot = { data: text === resource.text ? resource.snapshot.data : JSON.parse(text), error: undefined, time: Date.now() };
    resource.text = text;
  } catch (cause) {
    const error = cause instanceof ApiError ? cause : new ApiError(0, `The API response was interrupted: ${errorText(cause)}`);
    const isGone = error.status === 403 || error.status === 404;
    resource.snapshot = { ...(isGone ? NOTHING : resource.snapshot), error };
    if (isGone) resource.text = "";
  }
  resource.loading = false;
  for (const listener of [...resource.listeners.keys(), ...staleListeners]) listener();
  schedule(url, resource, resource.again ? 0 : intervalOf(resource));
  watchEvents();
}

function reloadAfterEvent(): void {
  for (const [url, resource] of resources)
    if (intervalOf(resource) <= ON_EVENTS) schedule(url, resource, Math.max(AFTER_EVENT_MS, resource.asked + MIN_GAP_MS - Date.now()));
}

function watchEvents(): void {
  const isWanted = !document.hidden && [...resources.values()].some((one) => intervalOf(one) <= ON_EVENTS && !one.snapshot.error);
  if (!isWanted || events?.readyState === EventSource.CLOSED) {
    events?.close();
    events = undefined;
  }
  if (!isWanted || events) return;
  events = new EventSource("/api/v1/events?follow=true");
  events.addEventListener("event", reloadAfterEvent);
  /* The stream lacks the events from between the last request and its opening. */
  events.addEventListener("open", reloadAfterEvent);
}

export function snapshotOf(url: string | undefined): Snapshot {
  return (url === undefined ? undefined : resources.get(url)?.snapshot) ?? NOTHING;
}

export function reload(url: string): void {
  const resource = resources.get(url);
  if (resource) void load(url, resource);
}

/** Calls the listener after each request; returns the function that ends this. */
export function subscribe(url: string, interval: number, listener: () => void): () => void {
  const resource = resources.get(url) ?? { snapshot: NOTHING, text: "", listeners: new Map<() => void, number>(), timer: 0, due: Infinity, asked: 0, loading: false, again: false };
  resources.set(url, resource);
  resource.listeners.set(listener, interval);
  /* A single answer that the frame has kept since the login may be days old. */
  if (!resource.asked || (interval === Infinity && Date.now() - resource.asked > KEEP_MS)) void load(url, resource);
  else if (!resource.loading) schedule(url, resource, Math.max(0, resource.asked + interval - Date.now()));
  return () => {
    resource.listeners.delete(listener);
    if (resource.listeners.size) return;
    unschedule(resource);
    for (const one of staleListeners) one();
    setTimeout(() => {
      if (!resource.listeners.size && resources.get(url) === resource) resources.delete(url);
      watchEvents();
    }, KEEP_MS);
  };
}

/** The oldest answer that is still shown although its last request has failed. */
export function oldestStale(): Snapshot | undefined {
  return [...resources.values()].filter((one) => one.listeners.size).map((one) => one.snapshot).filter((one) => one.error && one.data !== undefined)
    .sort((a, b) => a.time - b.time)[0];
}

export function onStaleChange(listener: () => void): () => void {
  staleListeners.add(listener);
  return () => staleListeners.delete(listener);
}

/** At the end of a session: the next person must not see its answers. */
export function forgetAnswers(): void {
  for (const resource of resources.values()) unschedule(resource);
  resources.clear();
  watchEvents();
}

function reloadLive(): void {
  for (const [url, resource] of resources) {
    if (!resource.listeners.size) resources.delete(url);
    else if (document.hidden) unschedule(resource);
    else if (intervalOf(resource) < Infinity) schedule(url, resource, 0);
  }
  watchEvents();
}

apiEvents.addEventListener("changed", reloadLive);
document.addEventListener("visibilitychange", reloadLive);
