/* Converts between a command as people type it and the `command` array of a spec. */
import type { Spec } from "../../api/types.js";

const SHELL = ["/bin/sh", "-c"] as const;
const WORD = /(?:[^\s'"]+|'[^']*'|"[^"]*")+/g;
const REFERENCE = /\$\{\w+\.[\w.-]+\}/g;

/* Such an entrypoint takes the whole command as one argument. Nixpacks images have one. */
export function hasShellEntrypoint({ entrypoint, build }: Spec): boolean {
  return entrypoint ? entrypoint.at(-1) === "-c" : build?.builder === "nixpacks";
}

function scriptOf(spec: Spec): string | undefined {
  const { command = [] } = spec;
  if (hasShellEntrypoint(spec) && command.length === 1) return command[0];

  return command.length === 3 && command[0] === SHELL[0] && command[1] === SHELL[1] ? command[2] : undefined;
}

function quoted(word: string): string {
  return word && !/[^\w@%+=:,./-]/.test(word.replace(REFERENCE, "")) ? word : `'${word.replaceAll("'", `'"'"'`)}'`;
}

export function commandText(spec: Spec): string {
  return scriptOf(spec) ?? (spec.command ?? []).map(quoted).join(" ");
}

function needsShell(text: string): boolean {
  const unquoted = text.replace(REFERENCE, "").replace(/'[^']*'|"[^"$`\\]*"/g, "");
  return /[|&;<>()$`*?~\\]/.test(unquoted) || /^(\w+=|exec\s)/.test(text);
}

/* ${NAME} belongs to the shell, so it must not become a reference of the spec. */
function escapeVariables(text: string): string {
  return text.replace(/(?<!\$)\$\{(?!\w+\.)/g, () => "$${");
}

/* Uses a shell only where the command needs one, because some images have none. `spec` is the one that gets the command. */
export function parseCommand(typed: string, spec: Spec): readonly string[] {
  const text = escapeVariables(typed.trim());
  if (hasShellEntrypoint(spec)) return [text];
  if (scriptOf(spec) !== undefined || needsShell(text)) return [...SHELL, text];
  if (text.replace(WORD, "").trim()) throw new Error("The command has a quote that is not closed.");

  return (text.match(WORD) ?? []).map((word) => word.replace(/'([^']*)'|"([^"]*)"/g, "$1$2"));
}
