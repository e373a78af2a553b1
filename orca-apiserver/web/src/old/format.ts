/** Times, sizes and rates as people read them. */
import { h } from "./dom.js";

const SPANS: readonly (readonly [number, string])[] = [[86400, "d"], [3600, "h"], [60, "min"], [1, "s"]];

function span(seconds: number): string {
  const [unit, name] = SPANS.find(([size]) => seconds >= size) ?? [1, "s"];
  return `${Math.floor(seconds / unit)} ${name}`;
}

/** How long ago a time was, or how far away it is; the time itself as a tooltip. */
export function age(time: string | null): Node | string {
  if (!time) return "–";
  const seconds = Math.round((Date.now() - Date.parse(time)) / 1000);
  return h("time", { datetime: time, title: new Date(time).toLocaleString() }, seconds < 0 ? `in ${span(-seconds)}` : `${span(seconds)} ago`);
}

export function size(bytes: number | null): string {
  if (bytes === null) return "–";
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const unit = Math.min(units.length - 1, bytes ? Math.floor(Math.log2(bytes) / 10) : 0);
  const value = bytes / 1024 ** unit;
  return `${value >= 10 || !unit ? Math.round(value) : value.toFixed(1)} ${units[unit] ?? ""}`;
}

export function cores(cpu: number): string {
  return cpu < 0.005 ? "0" : cpu.toFixed(2);
}
