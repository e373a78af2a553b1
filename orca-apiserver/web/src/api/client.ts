/** Requests to the API, authenticated by the session's cookie. Paths are those of openapi.json, which also gives the types. */
import type { Answer, Body, Method, Parameters, Path, Schema } from "./types.js";

export type Fault = NonNullable<Schema<"Error">["details"]>[number];

export class ApiError extends Error {
  /** `status` is 0 if there was no answer. */
  constructor(readonly status: number, message: string, readonly details: readonly Fault[] = []) {
    super(message);
  }
}

/** Whether a request was refused because its If-Match is stale. */
export function isConflict(error: unknown): error is ApiError {
  return error instanceof ApiError && error.status === 412;
}

export function errorText(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Dispatches "changed" after each accepted change, and "unauthorized" when the session has ended. */
export const apiEvents = new EventTarget();

/** These routes ignore the session cookie, so their 401 does not mean that the session has ended. */
const USER_LOGIN = /^\/api\/v1\/session\/(password|passkey|recovery|invitation)/;

/** The URL of a route. Parameters that are undefined or empty are left out. */
export function urlOf<M extends Method, P extends Path<M>>(_method: M, path: P, parameters: Parameters<M, P>): string {
  const query = new URLSearchParams();
  let filled: string = path;
  for (const [key, value] of Object.entries(parameters as Record<string, string | number | boolean | undefined>)) {
    if (key === "name" && filled.includes("{name}")) filled = filled.replace("{name}", encodeURIComponent(String(value)));
    else if (value !== undefined && value !== "") query.set(key, String(value));
  }
  const text = query.toString();
  return `/api/v1${filled}${text && `?${text}`}`;
}

async function failure(response: Response): Promise<ApiError> {
  const body = (await response.json().catch(() => ({}))) as Partial<Schema<"Error">> & { by?: string; message?: string };
  const cause = body.by === "orca-proxy" ? body.message : body.error;
  return new ApiError(response.status, cause ?? `The API returned status ${response.status}.`, body.details);
}

/** The response if it is a success; throws an ApiError otherwise. For answers and bodies that are not JSON. */
export async function request(method: Method, url: string, init: RequestInit = {}): Promise<Response> {
  /* The API takes changes from this page's cookie only with this header, which pages of other hosts can't send. */
  const headers = { "Orca-Page": "1", ...(init.headers as Record<string, string> | undefined) };
  const response = await fetch(url, { ...init, method, headers, credentials: "same-origin" }).catch((error: unknown) => {
    if (error instanceof DOMException && error.name === "AbortError") throw error;
    throw new ApiError(0, error instanceof DOMException && error.name === "TimeoutError" ? "The API is not responding." : "The API can't be reached.");
  });
  if (response.status === 401 && !USER_LOGIN.test(url)) apiEvents.dispatchEvent(new Event("unauthorized"));
  if (!response.ok) throw await failure(response);
  if (method !== "GET" && !url.includes("dry_run=true") && url !== "/api/v1/session") apiEvents.dispatchEvent(new Event("changed"));
  return response;
}

export async function get<P extends Path<"GET">>(path: P, parameters: Parameters<"GET", P>, signal?: AbortSignal): Promise<Answer<"GET", P>> {
  return (await (await request("GET", urlOf("GET", path, parameters), { signal: signal ?? null })).json()) as Answer<"GET", P>;
}

export async function send<M extends Exclude<Method, "GET">, P extends Path<M>>(method: M, path: P, parameters: Parameters<M, P>, body?: Body<M, P>, etag?: string): Promise<Answer<M, P>> {
  const headers: Record<string, string> = etag ? { "If-Match": etag } : {};
  return (await (await request(method, urlOf(method, path, parameters), { headers, body: body ? JSON.stringify(body) : null })).json()) as Answer<M, P>;
}

/** Passes on the server-sent events of a request, and returns when the server ends it. `url` is from urlOf(). */
export async function follow(method: Method, url: string, body: object | undefined, onEvent: (name: string, data: unknown) => void, signal: AbortSignal): Promise<void> {
  const response = await request(method, url, { body: body ? JSON.stringify(body) : null, signal });
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  for (let piece = await reader?.read(); piece && !piece.done; piece = await reader?.read()) {
    const events = (text + piece.value).split("\n\n");
    text = events.pop() ?? "";
    for (const event of events) {
      const name = /(?:^|\n)event: ([^\n]*)/.exec(event)?.[1];
      const data = /(?:^|\n)data: ([^\n]*)/.exec(event)?.[1];
      if (name && data) onEvent(name, JSON.parse(data));
    }
  }
}
