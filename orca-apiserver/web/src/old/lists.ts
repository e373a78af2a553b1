/** Pages that are a list each: alerts, backups, certificates, webhooks, tokens, audit log. */
import { actionButton, errorText, notify } from "./actions.js";
import { get, send } from "./api.js";
import { h, table } from "./dom.js";
import { age, size } from "./format.js";
import { badge, may, type Place, type View } from "./page.js";

interface Alert { readonly id: string; readonly text: string; readonly since: string | null; readonly told: string | null; readonly silenced_by: string; readonly error: string }
interface Backup { readonly id: string; readonly project: string; readonly service: string; readonly state: string; readonly requested: string | null; readonly error: string; readonly size: number; readonly verify: { readonly state?: string } | null }
interface Certificate { readonly name: string; readonly service: string; readonly state: string; readonly expires: string | null; readonly error: string }
interface Webhook { readonly id: string; readonly service: string; readonly infra: boolean; readonly repo: string; readonly branch: string | null }
interface Token { readonly name: string; readonly role: string; readonly projects: readonly string[]; readonly expires: string | null; readonly last_used: string | null; readonly declared: boolean; readonly yours: boolean }
interface AuditEntry { readonly time: string; readonly actor: string; readonly from: string; readonly method: string; readonly path: string; readonly target: string; readonly result: string; readonly status: number; readonly count: number }

export async function alertsPage(place: Place): Promise<View> {
  const { alerts } = await get<{ alerts: readonly Alert[] }>("/alerts", place.signal);
  return { title: "Alerts", content: [table("Alerts", [
    { title: "What is wrong", cell: (a) => a.text },
    { title: "Since", cell: (a) => age(a.since) },
    { title: "Told", cell: (a) => a.error || age(a.told), minor: true },
    { title: "", cell: (a) => a.silenced_by ? `muted by ${a.silenced_by}` : may(place.session, "deployer") && actionButton({ label: "Mute", path: `/alerts/${encodeURIComponent(a.id)}/silence`, done: "No message is sent about it until it has ended." }, place.reload) },
  ], alerts, "Nothing is wrong.")] };
}

export async function backupsPage(place: Place): Promise<View> {
  const { backups } = await get<{ backups: readonly Backup[] }>("/backups", place.signal);
  return { title: "Backups", content: [table("Backups", [
    { title: "Service", cell: (b) => `${b.project}/${b.service}` },
    { title: "State", cell: (b) => [badge(b.state), b.error && h("div", { class: "bad" }, b.error)] },
    { title: "Made", cell: (b) => age(b.requested) },
    { title: "Size", cell: (b) => size(b.size), minor: true },
    { title: "Id", cell: (b) => b.id, minor: true },
    { title: "", cell: (b) => b.state === "complete" && may(place.session, "admin") && actionButton({ label: "Verify", path: `/backups/${encodeURIComponent(b.id)}/verify`, done: "The backup is read and compared." }, place.reload) },
  ], backups, "There are no backups.")] };
}

export async function certificatesPage(place: Place): Promise<View> {
  const { certificates } = await get<{ certificates: readonly Certificate[] }>("/certificates", place.signal);
  return { title: "Certificates", content: [table("Certificates", [
    { title: "Domain", cell: (c) => c.name },
    { title: "State", cell: (c) => [badge(c.state), c.error && h("div", { class: "dim" }, c.error)] },
    { title: "Expires", cell: (c) => age(c.expires) },
    { title: "Service", cell: (c) => c.service, minor: true },
    { title: "", cell: (c) => c.state === "failed" && may(place.session, "deployer") && actionButton({ label: "Try again", path: `/certificates/${encodeURIComponent(c.name)}/retry`, done: `A certificate for ${c.name} is ordered.` }, place.reload) },
  ], certificates, "No service has a domain.")] };
}

export async function webhooksPage(place: Place): Promise<View> {
  const { webhooks } = await get<{ webhooks: readonly Webhook[] }>("/webhooks", place.signal);
  const path = (hook: Webhook): string => `/webhooks/${encodeURIComponent(hook.id)}`;
  return { title: "Webhooks", content: [table("Webhooks", [
    { title: "Service", cell: (w) => w.infra ? "the infra repository" : w.service },
    { title: "Repository", cell: (w) => w.repo },
    { title: "Branch", cell: (w) => w.branch, minor: true },
    { title: "", cell: (w) => [
      actionButton({ label: "Test", path: `${path(w)}/test`, done: "Deployed as by a push.", question: { text: `Do what a push to ${w.repo} would do?`, button: "Test" } }, place.reload), " ",
      actionButton({ label: "Delete", method: "DELETE", path: path(w), done: "The webhook is deleted.", question: { text: `Delete the webhook of ${w.repo}?`, button: "Delete" } }, place.reload)] },
  ], webhooks, "There are no webhooks.")] };
}

function newTokenForm(place: Place): HTMLElement {
  const name = h("input", { required: true, pattern: "[a-z0-9\\-]+", id: "name" });
  const role = h("select", { id: "role" }, ["viewer", "deployer", "admin"].map((text) => h("option", null, text)));
  const created = h("output");
  const create = async (): Promise<void> => {
    try {
      const { value } = await send<{ value: string }>("POST", "/tokens", { name: name.value, role: role.value, projects: place.session.projects });
      created.replaceChildren("This is shown only once: ", h("code", null, value));
      place.reload();
    } catch (error) {
      notify(errorText(error), true);
    }
  };
  return h("form", { class: "bar", "data-keep": true, onsubmit: (event) => { event.preventDefault(); void create(); } },
    h("label", { for: "name" }, "Name"), name, h("label", { for: "role" }, "Role"), role, h("button", null, "Create a token"), created);
}

export async function tokensPage(place: Place): Promise<View> {
  const { tokens } = await get<{ tokens: readonly Token[] }>("/tokens", place.signal);
  return { title: "Tokens", content: [newTokenForm(place), table("Tokens", [
    { title: "Name", cell: (t) => [t.name, t.yours && " (yours)"] },
    { title: "Role", cell: (t) => t.role },
    { title: "Projects", cell: (t) => t.projects.join(", ") || "all", minor: true },
    { title: "Last used", cell: (t) => age(t.last_used) },
    { title: "Expires", cell: (t) => age(t.expires), minor: true },
    { title: "", cell: (t) => t.declared ? "in cluster.toml" : actionButton({ label: "Delete", method: "DELETE", path: `/tokens/${encodeURIComponent(t.name)}`, done: `${t.name} is deleted.`, question: { text: `Delete the token ${t.name}? Its streams and terminals end.`, button: "Delete" } }, place.reload) },
  ], tokens, "There are no tokens.")] };
}

export async function auditPage({ signal }: Place): Promise<View> {
  const { entries } = await get<{ entries: readonly AuditEntry[] }>("/audit?limit=200", signal);
  return { title: "Audit log", content: [table("Audit log", [
    { title: "Time", cell: (e) => age(e.time) },
    { title: "Who", cell: (e) => e.actor || "nobody" },
    { title: "From", cell: (e) => e.from, minor: true },
    { title: "Request", cell: (e) => `${e.method} ${e.path}`, minor: true },
    { title: "Of", cell: (e) => e.target },
    { title: "Result", cell: (e) => [e.status >= 400 ? badge("error") : null, " ", e.result, e.count > 1 && ` (${e.count} times)`] },
  ], [...entries].reverse(), "The log is empty.")] };
}
