/** The keys of a service.toml, and their entries in the JSON schemas of the API. */
export interface Schema {
  readonly description?: string;
  readonly default?: unknown;
  readonly enum?: readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
}

export interface KeyLine {
  readonly line: number;
  /** As the API names it, but without numbers below the first: services[0].mounts.path */
  readonly path: string;
  readonly table: string;
  readonly isTable: boolean;
}

export function keyPaths(text: string): readonly KeyLine[] {
  const counts: Record<string, number> = { service: -1, job: -1 };
  const found: KeyLine[] = [];
  let table = "";
  text.split("\n").forEach((content, line) => {
    const header = /^\s*\[\[?([^\]]+)\]/.exec(content)?.[1];
    const key = /^\s*([\w-]+)\s*(?:=|$)/.exec(content)?.[1];
    if (header !== undefined) {
      const [root = "", ...rest] = header.split(".").map((part) => part.trim());
      const count = counts[root];
      if (count !== undefined && !rest.length) counts[root] = count + 1;
      table = [count === undefined ? root : `${root}s[${counts[root] ?? 0}]`, ...rest].join(".");
      found.push({ line, path: table, table, isTable: true });
    } else if (key !== undefined) {
      found.push({ line, path: `${table}.${key}`, table, isTable: false });
    }
  });
  return found;
}

/** The line of a fault that the API names; of the nearest table when the key itself is missing. */
export function lineOf(text: string, path: string): number | undefined {
  const [first = "", ...rest] = path.split(".");
  const lines = keyPaths(text);
  for (let parts = [first, ...rest.map((part) => part.replace(/\[\d+\]$/, ""))]; parts.length; parts = parts.slice(0, -1)) {
    const found = lines.find((key) => key.path === parts.join("."));
    if (found) return found.line;
  }
  return undefined;
}

export function schemaAt(schemas: Readonly<Record<string, Schema>>, path: string): Schema | undefined {
  const [root = "", ...keys] = path.split(".");
  let schema = root.startsWith("services[") ? schemas["ServiceSpec"] : root.startsWith("jobs[") ? schemas["JobSpec"] : undefined;
  for (const key of keys) schema = (schema?.items ?? schema)?.properties?.[key];
  return schema?.items?.properties ? { ...schema.items, ...schema, properties: schema.items.properties } : schema;
}
