/** What a page gets and returns. */
import { h } from "./dom.js";
import type { Role, Session } from "./types.js";

export interface Place {
  /** The parts of the address after the page's name, decoded. */
  readonly parts: readonly string[];
  readonly query: URLSearchParams;
  readonly session: Session;
  /** Aborted when the user leaves the page. */
  readonly signal: AbortSignal;
  /** Loads the page's content again. */
  readonly reload: () => void;
}

export interface View {
  readonly title: string;
  readonly content: readonly Node[];
}

export type Page = (place: Place) => Promise<View>;

const ROLES: readonly Role[] = ["viewer", "deployer", "admin"];

export function may(session: Session, role: Role): boolean {
  return ROLES.indexOf(session.role) >= ROLES.indexOf(role);
}

/** The address of a page; parts may contain any text. */
export function address(...parts: readonly string[]): string {
  return `#/${parts.map(encodeURIComponent).join("/")}`;
}

const GOOD = ["running", "ready", "complete", "completed", "succeeded", "valid", "waiting", "deployed", "ok"];
const BAD = ["failed", "crashing", "degraded", "unreachable", "error", "timed_out", "rolled_back", "rolling_back", "expired"];

export function badge(state: string): HTMLElement {
  const kind = GOOD.includes(state) ? "good" : BAD.includes(state) ? "bad" : "neutral";
  return h("span", { class: `badge ${kind}` }, state.replaceAll("_", " ") || "unknown");
}

export function isBad(state: string): boolean {
  return BAD.includes(state);
}
