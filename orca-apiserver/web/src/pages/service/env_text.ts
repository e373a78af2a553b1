/** Reads variables from the text of a .env file. */
export const VARIABLE_NAME = /^[A-Za-z_][\w.-]*$/;

/** Each line is NAME=value, a comment or empty. Throws an error that names the first other line. */
export function parseEnv(text: string): ReadonlyMap<string, string> {
  const variables = new Map<string, string>();
  text.split("\n").forEach((whole, index) => {
    const line = whole.trim();
    if (!line || line.startsWith("#")) return;
    const [, name = "", rest = ""] = /^(?:export\s+)?([^=\s]*)\s*=\s*(.*)$/.exec(line) ?? [];
    if (!VARIABLE_NAME.test(name)) throw new Error(`Line ${index + 1}: write NAME=value, with a name of letters, digits and _.`);
    const quoted = /^(?:"((?:[^"\\]|\\.)*)"|'([^']*)')\s*(?:#.*)?$/.exec(rest);
    if (!quoted && /^["']/.test(rest)) throw new Error(`Line ${index + 1}: the quoted value of ${name} does not end with its line. In double quotes, \\n stands for a line break.`);
    variables.set(name, quoted ? (quoted[2] ?? (quoted[1] ?? "").replace(/\\([n"\\])/g, (_, c: string) => (c === "n" ? "\n" : c))) : rest.replace(/\s+#.*$/, ""));
  });
  return variables;
}
