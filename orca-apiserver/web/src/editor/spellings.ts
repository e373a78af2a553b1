/* The API returns some keys under older names. The editor shows the names that the manual uses; the API accepts both. */
const DURATIONS = new Map<string, readonly [name: string, unit: string]>([
  ["interval_secs", ["interval", "s"]],
  ["timeout_secs", ["timeout", "s"]],
  ["initial_delay_secs", ["initial_delay", "s"]],
  ["latency_ms", ["latency", "ms"]],
  ["p95_ms", ["p95", "ms"]],
]);

/* Other tables, such as env and labels, may have user-defined keys. */
const TABLES = ["readiness", "liveness", "startup", "roles", "checks", "containers", "scale", "deploy", "analysis"];

export function preferredName(key: string): string {
  return key === "extra_ports" ? "host_ports" : DURATIONS.get(key)?.[0] ?? key;
}

function preferredValue(key: string, value: unknown): unknown {
  const unit = DURATIONS.get(key)?.[1];
  if (unit && typeof value === "number") return `${value}${unit}`;

  return TABLES.includes(key) ? withPreferredNames(value) : value;
}

export function withPreferredNames(table: unknown): unknown {
  if (Array.isArray(table)) return table.map(withPreferredNames);
  if (typeof table !== "object" || table === null) return table;

  return Object.fromEntries(Object.entries(table).map(([key, value]) => [preferredName(key), preferredValue(key, value)]));
}
