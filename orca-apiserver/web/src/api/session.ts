/** Who is logged in. The API decides what it permits; the role only decides what the page offers. */
import { apiEvents, get, request, send } from "./client.js";
import { forgetAnswers } from "./live.js";
import type { Role, Schema, Session } from "./types.js";

/** The session of the last visit is stored under this key, since its cookie can't be read here. */
const KEY = "orca";
const ROLES: readonly Role[] = ["viewer", "deployer", "admin"];

/** Dispatches "change" when session() has another value. */
export const sessionEvents = new EventTarget();

function stored(): Session | undefined {
  try {
    const last = JSON.parse(localStorage.getItem(KEY) ?? "") as Session;
    return ROLES.includes(last.role) && Array.isArray(last.projects) ? last : undefined;
  } catch {
    return undefined;
  }
}

let current = stored();
let wasRevoked = false;
/** Settles once the response to the last change of credentials has set its cookie. */
let replacement: Promise<unknown> | undefined;

function setSession(next: Session | undefined): void {
  if (JSON.stringify(next) === JSON.stringify(current)) return;
  current = next;
  if (next) localStorage.setItem(KEY, JSON.stringify(next));
  else localStorage.removeItem(KEY);
  forgetAnswers();
  sessionEvents.dispatchEvent(new Event("change"));
}

export function session(): Session | undefined {
  return current;
}

/** Whether the server ended the last session, rather than the user. */
export function sessionWasRevoked(): boolean {
  return wasRevoked;
}

/** Whether the token has this role or a higher one. */
export function may(role: Role): boolean {
  return current !== undefined && ROLES.indexOf(current.role) >= ROLES.indexOf(role);
}

/** Whether the token is not limited to projects. */
export function hasAllProjects(): boolean {
  return current?.projects.length === 0;
}

/** Asks whom the cookie stands for. */
export async function refreshSession(): Promise<void> {
  setSession(await get("/session", {}));
}

export async function logIn(token: string): Promise<void> {
  if (!/^[!-~]+$/.test(token)) throw new Error("The token contains spaces or invalid characters. Copy it again.");
  await request("POST", "/api/v1/session", { headers: { Authorization: `Bearer ${token}` } });
  await refreshSession();
}

/** With the code of a link from `orcactl web`. If the link is refused, a login that this browser has goes on. */
export async function logInByLink(code: string): Promise<void> {
  const hadSession = current !== undefined;
  try {
    await request("POST", "/api/v1/session/by-link", { headers: { "Orca-Link": encodeURIComponent(code) } });
  } catch (error) {
    if (hadSession) await refreshSession().catch(() => undefined);
    throw error;
  }
  await refreshSession();
}

/** Exempts this browser from the rate limit that other clients' wrong passwords cause. */
export function deviceToken(user: string): string {
  return localStorage.getItem(`${KEY}-device-${user}`) ?? "";
}

export async function finishLogin({ name, device }: Schema<"Login">): Promise<void> {
  if (name && device) localStorage.setItem(`${KEY}-device-${name}`, device);
  await refreshSession();
}

/** Wraps a request that replaces the session cookie. Other requests in flight may then get 401 although the user is still logged in. */
export function replacingSession<T>(change: Promise<T>): Promise<T> {
  replacement = Promise.allSettled([change]);
  return change;
}

export async function logOut(): Promise<void> {
  await send("DELETE", "/session", {});
  wasRevoked = false;
  setSession(undefined);
}

async function onUnauthorized(): Promise<void> {
  if (replacement) {
    await replacement;
    const response = await fetch("/api/v1/session").catch(() => undefined);
    if (response?.ok) return;
  }

  wasRevoked ||= current !== undefined;
  setSession(undefined);
}

apiEvents.addEventListener("unauthorized", () => { void onUnauthorized(); });
