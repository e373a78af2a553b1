/** Requests to the API, authenticated by the session's cookie. */
export interface Fault {
  readonly path: string;
  readonly message: string;
}

export class ApiError extends Error {
  constructor(readonly status: number, message: string, readonly details: readonly Fault[]) {
    super(message);
  }
}

async function failure(response: Response): Promise<ApiError> {
  const body = (await response.json().catch(() => ({}))) as { error?: string; details?: Fault[] };
  return new ApiError(response.status, body.error ?? `the API answered with status ${response.status}`, body.details ?? []);
}

async function request(method: string, path: string, init: RequestInit): Promise<Response> {
  /* The API takes changes from this page's cookie only with this header, which pages of other hosts can't send. */
  const headers = { "Orca-Page": "1", ...(init.headers as Record<string, string> | undefined) };
  const response = await fetch(`/api/v1${path}`, { ...init, method, headers, credentials: "same-origin" }).catch((error: unknown) => {
    if (init.signal?.aborted) throw error;
    throw new ApiError(0, "The API can't be reached.", []);
  });
  if (!response.ok) throw await failure(response);
  return response;
}

/** T is what the route's schema in /api/v1/openapi.json says. */
export async function get<T>(path: string, signal?: AbortSignal): Promise<T> {
  return (await (await request("GET", path, { signal: signal ?? null })).json()) as T;
}

export async function send<T>(method: "POST" | "PUT" | "DELETE", path: string, body?: object): Promise<T> {
  return (await (await request(method, path, { body: body ? JSON.stringify(body) : null })).json()) as T;
}

export async function logIn(token: string): Promise<void> {
  await request("POST", "/session", { headers: { Authorization: `Bearer ${token}` } });
}

/** Sends a change and passes on the events of its progress. */
export async function follow(path: string, body: object, onEvent: (name: string, data: unknown) => void, signal: AbortSignal): Promise<void> {
  const response = await request("POST", path, { body: JSON.stringify(body), signal });
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  for (let piece = await reader?.read(); piece && !piece.done; piece = await reader?.read()) {
    const events = (text + piece.value).split("\n\n");
    text = events.pop() ?? "";
    for (const event of events) {
      const name = /^event: (.*)$/m.exec(event)?.[1];
      const data = /^data: (.*)$/m.exec(event)?.[1];
      if (name && data) onEvent(name, JSON.parse(data));
    }
  }
}

/** The path of a service or job; `rest` may have parameters of its own. */
export function pathOf(kind: "services" | "jobs", project: string, name: string, rest = ""): string {
  return `/${kind}/${encodeURIComponent(name)}${rest}${rest.includes("?") ? "&" : "?"}project=${encodeURIComponent(project)}`;
}
