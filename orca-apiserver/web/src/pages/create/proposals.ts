/** What the forms propose and write. Pure functions. */
import { stringify } from "smol-toml";
import type { Texts } from "../../editor/draft.js";

const NAME_MAX = 40;
/** For the attribute `pattern`. */
export const NAME_PATTERN = "[a-z0-9]([a-z0-9\\-]{0,61}[a-z0-9])?";

/** A service's name from the last part of a repository or an image. */
export function nameFrom(source: string): string {
  const last = source.replace(/@sha256:.*$/, "").replace(/\/+$/, "").split("/").at(-1) ?? "";
  return last.replace(/\.git$|:[^:]*$/, "").toLowerCase().replace(/[^a-z0-9]+/g, "-").slice(0, NAME_MAX).replace(/^-|-$/g, "");
}

/** Whether an image is a database, cache or queue, which gets no domain. */
export function isStore(image: string): boolean {
  return /postgres|postgis|mysql|mariadb|mongo|redis|valkey|memcached|rabbitmq|clickhouse|elasticsearch/.test(image);
}

export function firstFree(name: string, isTaken: (name: string) => boolean): string {
  let free = name;
  for (let number = 2; name && isTaken(free); number++) free = `${name}-${number}`;
  return free;
}

const isLoopback = (host: string): boolean => /^127\.|^\[?::1\]?$|(^|\.)localhost$/.test(host);
const isIPv4 = (host: string): boolean => /^\d+(\.\d+){3}$/.test(host);

/** What proposed domains end in. Without a domain of the cluster: a name that leads to the master without any DNS record. */
export function baseDomain(ofCluster: string, pageHost: string, masterAddress: string): { readonly base: string; readonly hint: string } {
  if (ofCluster) return { base: ofCluster, hint: `Requires a DNS record that points to the cluster, such as one for *.${ofCluster}.` };
  const address = [pageHost, masterAddress].find((host) => isIPv4(host) && !isLoopback(host));
  if (!address) return { base: "localhost", hint: "The cluster has no domain. A .localhost domain works only in a browser on the master." };
  return { base: `${address.replaceAll(".", "-")}.sslip.io`, hint: `The cluster has no domain. The public DNS service sslip.io resolves this hostname to ${address}.` };
}

/** What people paste: an address with its scheme or a path. */
export function domainFrom(text: string): string {
  return text.trim().toLowerCase().replace(/^https?:\/\//, "").replace(/\/$/, "");
}

/** "github.com/acme/shop" becomes an address. */
export function repoFrom(text: string): string {
  const repo = text.trim();
  return /^[\w-]+(\.[\w-]+)+\//.test(repo) ? `https://${repo}` : repo;
}

export function sshAddressOf(repo: string): string | undefined {
  const [, host, path] = /^https:\/\/(?:[^/@]*@)?([\w.-]+)\/(.+?)(?:\.git)?\/?$/.exec(repo) ?? [];
  return host && path ? `git@${host}:${path}.git` : undefined;
}

/* ---- variables ---- */

export interface Variable {
  readonly name: string;
  readonly value: string;
  /** Undefined: as its name and value suggest. */
  readonly isSecret?: boolean;
  /** A Compose file names it. */
  readonly asked?: "required" | "optional";
  /** The value that the cluster has, in which `${` is already escaped. */
  readonly stored?: string;
}

export function isSecret(variable: Variable): boolean {
  return variable.isSecret ?? (/PASS|SECRET|TOKEN|CREDENTIAL|(_KEY|APIKEY|_PWD|_SALT|_DSN)$/i.test(variable.name) || /:\/\/[^/@:]*:(?!\$\{secrets\.)[^/@]+@/.test(variable.value));
}

export function namesSecret(value: string): boolean {
  return value.includes("${secrets.");
}

export function envFile(values: Texts): string {
  return Object.entries(values).map(([name, value]) => `${name}=${/^[\w./:@,+-]*$/.test(value) ? value : `"${value.replace(/["\\$]/g, "\\$&").replaceAll("\n", "\\n")}"`}\n`).join("");
}

/** Throws if a name is missing or comes twice. */
export function named(variables: readonly Variable[]): readonly Variable[] {
  const used = variables.filter(({ name, value }) => name || value);
  const twice = used.find(({ name }, i) => used.findIndex((other) => other.name === name) < i);
  if (used.some(({ name }) => !name)) throw new Error("A variable has no name.");
  if (twice) throw new Error(`The variable ${twice.name} is defined twice.`);
  return used;
}

interface Environment {
  readonly env: Texts;
  readonly secrets: Texts;
}

export function secretName(text: string): string {
  return text.replace(/\W/g, "_").replace(/^\d/, "_$&");
}

/** `[service.env]`, and the new secrets that it refers to. An empty value stays empty. */
export function splitSecrets(variables: readonly Variable[], secretOf: (variable: string) => string): Environment {
  const env = new Map<string, string>();
  const secrets = new Map<string, string>();

  for (const variable of named(variables)) {
    const { name, value } = variable;
    if (!value || !isSecret(variable) || namesSecret(value)) {
      env.set(name, value === variable.stored ? value : value.replace(/\$\{(?!secrets\.)/g, "$$$&"));
      continue;
    }

    const secret = secretOf(name);
    if (secrets.has(secret)) throw new Error(`${name} and another variable would share the secret ${secret}. Rename one of them.`);
    secrets.set(secret, value);
    env.set(name, `\${secrets.${secret}}`);
  }

  return { env: Object.fromEntries(env), secrets: Object.fromEntries(secrets) };
}

/** For a new service. In a project with other services, the names of its secrets start with its own name. */
export function environmentOf(variables: readonly Variable[], { name: service, project, projects }: { readonly name: string; readonly project: string; readonly projects: readonly string[] }): Environment {
  const prefix = projects.includes(project) ? `${service.toUpperCase()}_` : "";
  return splitSecrets(variables, (name) => secretName(prefix + name));
}

/** Keys without a value are left out. */
export function serviceText(service: Readonly<Record<string, unknown>>): string {
  const filled = (table: object): object => Object.fromEntries(Object.entries(table).filter(([, value]) => Boolean(value) && JSON.stringify(value) !== "{}"));
  const { build } = service;
  return stringify({ service: [filled({ ...service, build: typeof build === "object" && build && filled(build) })] }).replaceAll("\n\n[service.", "\n[service.");
}
