/** The keys on the lines of a service.toml or a Compose file, read line by line, so that a text that is being typed has them too. */
import { preferredName } from "./spellings.js";

export interface KeyLine {
  /** From 1. */
  readonly line: number;
  /** As the API names it, but without numbers below the first: services[0].mounts.path */
  readonly path: string;
  readonly table: string;
  readonly isTable: boolean;
}

export function tomlKeys(text: string): readonly KeyLine[] {
  const counts = new Map([["service", -1], ["job", -1]]);
  const found: KeyLine[] = [];
  let table = "";
  let isInString = false;
  text.split("\n").forEach((content, index) => {
    const header = isInString ? undefined : /^\s*\[\[?([\w. -]+)\]\]?\s*(?:#|$)/.exec(content)?.[1];
    const key = isInString ? undefined : /^\s*([\w.-]+)\s*(?:=|$)/.exec(content)?.[1];
    if (content.split(/"{3}|'{3}/).length % 2 === 0) isInString = !isInString;
    if (header !== undefined) {
      const [root = "", ...rest] = header.split(".").map((part) => part.trim());
      const count = counts.get(root);
      if (count !== undefined && !rest.length) counts.set(root, count + 1);
      table = [count === undefined ? root : `${root}s[${counts.get(root) ?? 0}]`, ...rest].join(".");
      found.push({ line: index + 1, path: table, table, isTable: true });
    } else if (key !== undefined) {
      found.push({ line: index + 1, path: `${table}.${key}`, table, isTable: false });
    }
  });
  return found;
}

/** The line of a fault that the API names; of the nearest table when the key itself is missing. */
export function lineOf(text: string, path: string): number | undefined {
  const [first = "", ...rest] = path.split(".");
  const lines = tomlKeys(text);
  for (let parts = [first, ...rest.map((part) => part.replace(/\[\d+\]$/, ""))]; parts.length; parts = parts.slice(0, -1)) {
    const spellings = [parts.join("."), parts.map(preferredName).join(".")];
    const found = lines.find((key) => spellings.includes(key.path));
    if (found) return found.line;
  }
  return undefined;
}

/** Where the last line of a text stands: the keys above it, from the top. */
export function parentsOf(before: string, isYaml: boolean): readonly string[] {
  const lines = before.split("\n");
  if (!isYaml) return tomlKeys(lines.slice(0, -1).join("\n")).at(-1)?.table.replace(/s\[\d+\]/, "").split(".") ?? [];
  const parents: string[] = [];
  let indent = /^[ -]*/.exec(lines.pop() ?? "")?.[0].length ?? 0;
  for (const line of lines.reverse()) {
    const [, blank = "", key] = /^([ -]*)([\w.-]+):(?:\s|$)/.exec(line) ?? [];
    if (key === undefined || blank.length >= indent) continue;
    parents.unshift(key);
    indent = blank.length;
  }
  return parents;
}
