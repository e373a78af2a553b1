/** States as words with a color. */
import type { ComponentChildren, VNode } from "preact";

export type Tone = "good" | "bad" | "warning" | "busy" | "neutral";

const STATES: Readonly<Record<Exclude<Tone, "neutral">, readonly string[]>> = {
  good: ["running", "ready", "complete", "completed", "succeeded", "valid", "deployed", "accepted", "ok", "well"],
  bad: ["failed", "build_failed", "crashing", "backoff", "degraded", "unreachable", "error", "timed_out", "expired", "wrong", "lost", "missing", "rolled_back", "rolling_back"],
  warning: ["warning", "pending", "blocked", "draining", "incomplete", "held", "returned", "returning"],
  busy: ["deploying", "building", "starting", "stopping", "canary", "ordered", "pulling", "creating", "copying"],
};

export function toneOf(state: string): Tone {
  return (["good", "bad", "warning", "busy"] as const).find((tone) => STATES[tone].includes(state)) ?? "neutral";
}

/** `<Badge state="running" />` has the state's usual color; `tone` chooses another, and children another text. */
export function Badge({ state = "", tone, children }: { readonly state?: string; readonly tone?: Tone; readonly children?: ComponentChildren }): VNode {
  return <span class={`badge ${tone ?? toneOf(state)}`}>{children ?? (state.replaceAll("_", " ") || "unknown")}</span>;
}

/* The API reports a service as pending while it has no image, even if its build failed. */
export function shownState(state: string, reason: string): string {
  return state === "pending" && /\bbuild \d+ failed/.test(reason) ? "build_failed" : state;
}
