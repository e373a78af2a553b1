/* Adds and removes alert receivers in the [observability] section of cluster.toml. */
import type { Schema, Sparse } from "../../api/types.js";

export type Section = NonNullable<Sparse<Schema<"ClusterSpec">>["observability"]>;
type Alerts = NonNullable<Section["alerts"]>;

export const KINDS = [["slack", "Slack or Mattermost"], ["discord", "Discord"], ["ntfy", "ntfy"], ["email", "Email"], ["apprise", "Telegram, Teams and others (Apprise)"], ["webhook", "Other webhook (JSON)"]] as const;
export type Kind = (typeof KINDS)[number][0];

export interface Values {
  readonly url: string;
  readonly email: string;
  readonly smtp: string;
  readonly user: string;
  readonly password: string;
}

export interface Change {
  readonly apply: (section: Section) => Section;
  /* Cluster secrets to create first. */
  readonly secrets: Readonly<Record<string, string>>;
}

export interface Receiver {
  readonly key: "webhook" | "apprise" | "email";
  readonly value: string;
}

function listOf(urls: string | readonly string[] = []): readonly string[] {
  return typeof urls === "string" ? [urls] : urls;
}

export function receiversOf({ alerts = {} }: Section): readonly Receiver[] {
  return (["webhook", "apprise", "email"] as const).flatMap((key) => listOf(alerts[key]).map((value) => ({ key, value })));
}

/* The path of a webhook URL is a credential, so only its host is shown. */
export function describe({ key, value }: Receiver): string {
  const secret = /\$\{secrets\.(\w+)\}/.exec(value)?.[1];
  if (secret) return `secret ${secret}`;

  return key === "email" ? value : /:\/\/(?:[^/?#]*@)?([^/?#]+)/.exec(value)?.[1] ?? "";
}

/* Hides the URLs that cluster.toml has in plain text. */
export function withoutLiteralUrls(text: string, section: Section): string {
  const urls = [...listOf(section.alerts?.webhook), section.alerts?.heartbeat ?? ""].filter((url) => url && !url.includes("${secrets."));
  return urls.toSorted((a, b) => b.length - a.length).reduce((rest, value) => rest.replaceAll(value, () => `(URL at ${describe({ key: "webhook", value })})`), text);
}

function unusedName(base: string, taken: readonly string[]): string {
  let name = base;
  for (let n = 2; taken.includes(name); n++) name = `${base}_${n}`;
  return name;
}

function withAlerts(section: Section, changed: Alerts): Section {
  return { ...section, alerts: { ...section.alerts, ...changed } };
}

function addEmail({ email, smtp, user, password }: Values, taken: readonly string[]): Change {
  if (!user.trim() !== !password) throw new Error("Enter both the username and the password, or neither.");

  const name = unusedName("SMTP_PASSWORD", taken);
  const keys = { email: email.trim(), smtp: smtp.trim(), smtp_user: user.trim() || undefined, smtp_password: password ? `\${secrets.${name}}` : undefined };
  return { apply: (section) => withAlerts(section, keys), secrets: password ? { [name]: password } : {} };
}

/* The API cannot validate a URL that is stored as a secret. */
function storedUrl(kind: Kind, url: string): string {
  if (kind === "apprise") {
    if (!/^\w+:\/\/\S+$/.test(url)) throw new Error("Enter an Apprise URL, such as tgram://BOT_TOKEN/CHAT_ID.");
    return url;
  }

  if (!/^https?:\/\/[^\s/]\S*$/.test(url)) throw new Error("Enter a URL that starts with https:// or http://.");
  return kind === "webhook" ? url : `${kind}+${url}`;
}

/* `taken` has the names of existing secrets, which are never overwritten. */
export function addReceiver(kind: Kind, values: Values, taken: readonly string[]): Change {
  if (kind === "email") return addEmail(values, taken);

  const key = kind === "apprise" ? "apprise" : "webhook";
  const name = unusedName(`ALERTS_${kind.toUpperCase()}_URL`, taken);
  return {
    apply: (section) => withAlerts(section, { [key]: [...listOf(section.alerts?.[key]), `\${secrets.${name}}`] }),
    secrets: { [name]: storedUrl(kind, values.url.trim()) },
  };
}

export function removeReceiver({ key, value }: Receiver): Change {
  const apply = (section: Section): Section => {
    if (key === "email") return withAlerts(section, { email: undefined, from: undefined, smtp: undefined, smtp_user: undefined, smtp_password: undefined });

    const kept = listOf(section.alerts?.[key]).filter((one) => one !== value);
    return withAlerts(section, { [key]: kept.length ? kept : undefined });
  };
  return { apply, secrets: {} };
}
