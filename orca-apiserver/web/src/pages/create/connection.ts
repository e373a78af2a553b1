/** The settings that connect a project to its repository, from the fields of the Git form. Pure functions. */
import type { Body, Schema } from "../../api/types.js";
import type { Texts } from "../../editor/draft.js";
import { environmentOf, isSecret, isStore, named, namesSecret, secretName, splitSecrets, type Variable } from "./proposals.js";

export type Contents = Schema<"AppRepositoryContents">;
export type Process = Contents["services"][number];
export type Settings = Body<"PUT", "/projects/{name}/repository">;

export const PROCFILE = "Procfile";

/** The service that most likely gets the domain; none if the file has its own domains. */
export function publicService({ format, services }: Contents): Process | undefined {
  const candidates = services.filter(({ job, image }) => !job && !isStore(image ?? ""));
  const web = candidates.find(({ name }) => name === "web");
  if (format === "procfile") return web; /* its domain can only be that of the service it replaces */
  if (services.some(({ domains }) => domains.length)) return undefined;

  return web ?? candidates.find(({ port }) => port) ?? candidates[0];
}

/** A file's secret keeps its name, which may have dots and hyphens. */
function keptName(name: string): string {
  return /^[A-Za-z_][\w.-]*$/.test(name) ? name : secretName(name);
}

/** Adds an empty row for each secret that the file needs. */
export function withMissingSecrets(rows: readonly Variable[], missing: readonly string[]): readonly Variable[] {
  const added = missing.filter((name) => !rows.some((row) => keptName(row.name) === name));
  return added.length ? [...rows, ...added.map((name): Variable => ({ name, value: "", isSecret: true, asked: "required" }))] : rows;
}

/** A Procfile's processes get the variables. The other files refer to variables and secrets by name, so these keep their names. */
export function variablesOf(file: string, rows: readonly Variable[], names: Parameters<typeof environmentOf>[1]): { readonly variables: Texts; readonly secrets: Texts } {
  if (file === PROCFILE) {
    const { env, secrets } = environmentOf(rows, names);
    return { variables: env, secrets };
  }

  const given = named(rows).filter(({ value, asked }) => value || !asked);
  const hidden = given.filter((row) => row.value && isSecret(row) && !namesSecret(row.value));
  const plain = given.filter((row) => !hidden.includes(row)).map(({ name, value }) => [name, value] as const);
  /* In service.toml, a variable is literal text and cannot refer to a secret. */
  const references = file.endsWith(".toml") ? [] : hidden.map(({ name }) => [name, `\${secrets.${keptName(name)}}`] as const);
  return { variables: Object.fromEntries([...plain, ...references]), secrets: Object.fromEntries(hidden.map(({ name, value }) => [keptName(name), value])) };
}

/** The rows of variables that the cluster already has. */
export function storedRows(variables: Readonly<Record<string, string | undefined>>): readonly Variable[] {
  return Object.entries(variables).map(([name, value = ""]) => ({ name, value, stored: value, ...(namesSecret(value) && { isSecret: true }) }));
}

/** For a connected repository. A variable keeps its secret. New secrets end in `suffix`, so that they replace none that is in use. */
export function editedVariables(file: string, rows: readonly Variable[], suffix: string): { readonly variables: Texts; readonly secrets: Texts } {
  if (file.endsWith(".toml")) return { variables: Object.fromEntries(named(rows).map(({ name, value }) => [name, value])), secrets: {} };

  const isCompose = /\.ya?ml$/.test(file);
  const secretOf = (name: string): string => /^\$\{secrets\.([\w.-]+)\}$/.exec(rows.find((row) => row.name === name)?.stored ?? "")?.[1] ?? secretName(`${name}_${suffix}`);
  /* A Compose file's variables are literal text, and need no escaping. */
  const { env, secrets } = splitSecrets(isCompose ? rows.map((row) => ({ ...row, stored: row.value })) : rows, secretOf);
  return { variables: env, secrets };
}

/** The application would listen on one port, and get its requests on the other. */
export function checkPortVariable(rows: readonly Variable[], port: number | undefined): void {
  const value = rows.find(({ name }) => name === "PORT")?.value.trim();
  if (port && value && value !== String(port)) throw new Error(`The variable PORT is ${value}, but the service's port is ${port}. Remove the variable, or use the same port for both.`);
}

/** The form has its own controls for what these messages advise. */
export function formMessages(messages: readonly string[]): readonly string[] {
  return messages.filter((text) => !text.includes(" is not deployed: to use it instead of ")).map((text) => text
    .replace(/: [^:]*`orcactl repo connect[^`]*`$/, "")
    .replace(/store it with `orcactl secrets set NAME.*?as the value/g, "select Secret for this variable")
    .replace("set it in the environment or in .env", "add it under Environment variables")
    .replace(/environment variable \w+ is not set$/, "$&: add it under Environment variables"));
}
