/** Times, sizes and counts as people read them. */
import type { VNode } from "preact";

const SPANS: readonly (readonly [number, string])[] = [[86400, "d"], [3600, "h"], [60, "min"], [1, "s"]];
const SIZES = ["B", "KiB", "MiB", "GiB", "TiB"];

/** In its largest unit: "3 min". */
export function duration(seconds: number): string {
  const [unit, name] = SPANS.find(([length]) => seconds >= length) ?? [1, "s"];
  return `${Math.floor(seconds / unit)} ${name}`;
}

/** The time between two others; "" if one is missing. */
export function between(start: string | null, end: string | null): string {
  return start && end ? duration(Math.max(0, Date.parse(end) - Date.parse(start)) / 1000) : "";
}

/** How long ago a time was, or how far away it is; the time itself as a tooltip. */
export function Time({ of, none = "–" }: { readonly of: string | null | undefined; readonly none?: string }): VNode {
  if (!of) return <>{none}</>;
  const seconds = Math.round((Date.now() - Date.parse(of)) / 1000);
  const text = Math.abs(seconds) < 3 ? "just now" : seconds < 0 ? `in ${duration(-seconds)}` : `${duration(seconds)} ago`;
  return <time dateTime={of} title={new Date(of).toLocaleString()}>{text}</time>;
}

export function size(bytes: number | null): string {
  if (bytes === null) return "–";
  const unit = Math.min(SIZES.length - 1, bytes >= 1 ? Math.floor(Math.log2(bytes) / 10) : 0);
  const value = bytes / 1024 ** unit;
  return `${value >= 10 || !unit ? Math.round(value) : value.toFixed(1)} ${SIZES[unit] ?? ""}`;
}

export function cores(cpu: number): string {
  return cpu < 0.005 ? "0" : cpu.toFixed(2);
}

/** "1 service", "2 services". */
export function count(number: number, one: string, many = `${one}s`): string {
  return `${number.toLocaleString("en")} ${number === 1 ? one : many}`;
}

const NUMERIC = new Intl.Collator("en", { numeric: true });

/** Compares names as people count: n2 comes before n10. */
export function byName(a: string, b: string): number {
  return NUMERIC.compare(a, b);
}

/* During a rollout, old and new instances together can exceed the replica count. */
export function readyCount(ready: number, replicas: number): string {
  return ready > replicas ? `${ready} ready (${replicas} desired)` : `${ready} of ${replicas} ready`;
}
