/** The frame of the page: login, navigation, addresses, and live updates of what is shown. */
import { errorText, messageArea, notify } from "./actions.js";
import { ApiError, get, send } from "./api.js";
import { h, update } from "./dom.js";
import { loginForm } from "./login.js";
import { may, type Page, type Place } from "./page.js";
import { eventsPage } from "./pages/events.js";
import { alertsPage, auditPage, backupsPage, certificatesPage, tokensPage, webhooksPage } from "./pages/lists.js";
import { jobPage } from "./pages/job.js";
import { jobsPage } from "./pages/jobs.js";
import { logsPage } from "./pages/logs.js";
import { nodesPage } from "./pages/nodes.js";
import { secretsPage } from "./pages/secrets.js";
import { servicePage } from "./pages/service.js";
import { servicesPage } from "./pages/services.js";
import type { Role, Session } from "./types.js";

interface Entry {
  readonly page: Page;
  /** In the navigation; without it, the page is reached from others. */
  readonly label?: string;
  /** Loaded again when something happens in the cluster. */
  readonly live?: boolean;
  readonly role?: Role;
}

const PAGES: Readonly<Record<string, Entry>> = {
  services: { page: servicesPage, label: "Services", live: true },
  service: { page: servicePage, live: true },
  nodes: { page: nodesPage, label: "Nodes", live: true },
  jobs: { page: jobsPage, label: "Jobs", live: true },
  job: { page: jobPage, live: true },
  events: { page: eventsPage, label: "Events", live: true },
  deploy: { page: async (place) => (await import("./pages/deploy.js")).deployPage(place), label: "Deploy", role: "deployer" },
  logs: { page: logsPage },
  shell: { page: async (place) => (await import("./pages/shell.js")).shellPage(place), role: "deployer" },
  alerts: { page: alertsPage, label: "Alerts", live: true },
  backups: { page: backupsPage, label: "Backups", live: true },
  certificates: { page: certificatesPage, label: "Certificates", live: true },
  secrets: { page: secretsPage, label: "Secrets", role: "admin" },
  webhooks: { page: webhooksPage, label: "Webhooks", role: "admin" },
  tokens: { page: tokensPage, label: "Tokens", role: "admin" },
  audit: { page: auditPage, label: "Audit log", live: true, role: "admin" },
};
const REFRESH_MS = 5000;
const SOON_MS = 250;

let session: Session | undefined;
let leaving = new AbortController();
let timer = 0;
let events: EventSource | undefined;

const heading = h("h1", { tabindex: -1 });
const content = h("div");
const fault = h("div", { role: "alert" });
const navigation = h("nav", { "aria-label": "Pages" });
const account = h("div", { class: "account" });
const cluster = h("a", { class: "brand", href: "#/services" }, "orca");

function frame(): void {
  document.body.replaceChildren(
    h("a", { class: "skip", href: "#main", onclick: (event) => { event.preventDefault(); heading.focus(); } }, "Skip to the content"),
    h("header", null, cluster, navigation, account),
    h("main", { id: "main" }, heading, fault, messageArea(), content));
}

/** The page's name, its parts and its parameters: #/service/shop/web?x=1. */
function parseAddress(): { name: string; parts: string[]; query: URLSearchParams } {
  const [path = "", query = ""] = location.hash.replace(/^#\/?/, "").split("?", 2);
  const decode = (part: string): string => {
    try {
      return decodeURIComponent(part);
    } catch {
      return part;
    }
  };
  const [name = "", ...parts] = path.split("/").map(decode);
  return { name: name || "services", parts, query: new URLSearchParams(query) };
}

function showNavigation(current: string): void {
  const who = session;
  if (!who) return;
  const links = Object.entries(PAGES).filter(([, entry]) => entry.label && may(who, entry.role ?? "viewer"));
  navigation.replaceChildren(...links.map(([name, entry]) => h("a", { href: `#/${name}`, "aria-current": name === current ? "page" : null }, entry.label)));
  account.replaceChildren(h("span", { title: who.projects.length ? `projects: ${who.projects.join(", ")}` : "all projects" }, `${who.name} (${who.role})`),
    h("button", { type: "button", onclick: () => void logOut() }, "Log out"));
}

function schedule(ms: number): void {
  clearTimeout(timer);
  timer = window.setTimeout(() => void load(false), ms);
}

/** Only a visible page costs the apiserver anything. */
function watch(live: boolean): void {
  if (live && !document.hidden && !events) {
    events = new EventSource("/api/v1/events?follow=true");
    events.addEventListener("event", () => { schedule(SOON_MS); });
  } else if (!live || document.hidden) {
    events?.close();
    events = undefined;
  }
}

function showLogin(): void {
  session = undefined;
  watch(false);
  clearTimeout(timer);
  document.title = "Log in · orca";
  document.body.replaceChildren(loginForm(() => void start()));
  document.querySelector("input")?.focus();
}

async function logOut(): Promise<void> {
  try {
    await send("DELETE", "/session");
  } catch (error) {
    notify(`You are still logged in: ${errorText(error)}`, true);
    return;
  }
  leaving.abort();
  localStorage.removeItem("orca");
  showLogin();
}

/** first: the user came here; otherwise the content is updated in place. */
async function load(first: boolean): Promise<void> {
  if (!session) return;
  const { name, parts, query } = parseAddress();
  const entry = PAGES[name];
  const { signal } = leaving;
  const place: Place = { parts, query, session, signal, reload: () => { schedule(0); } };
  try {
    if (!entry) throw new ApiError(404, `There is no page ${name}.`, []);
    const view = await entry.page(place);
    if (signal.aborted) return;
    if (first) {
      heading.textContent = view.title;
      document.title = `${view.title} · orca`;
      content.replaceChildren(...view.content);
      heading.focus({ preventScroll: true });
    } else {
      update(content, h("div", null, view.content));
    }
    fault.replaceChildren();
  } catch (error) {
    if (signal.aborted) return;
    if (error instanceof ApiError && error.status === 401) {
      showLogin();
      return;
    }
    if (first) {
      heading.textContent = name;
      content.replaceChildren();
    }
    fault.replaceChildren(h("p", { class: "bad" }, errorText(error)));
  }
  const live = entry?.live ?? false;
  watch(live);
  if (live && !document.hidden) schedule(REFRESH_MS);
}

function open(): void {
  leaving.abort();
  leaving = new AbortController();
  clearTimeout(timer);
  const { name } = parseAddress();
  if (!PAGES[name]?.live) watch(false); // an event would load the page a second time
  showNavigation(name);
  void load(true);
}

/** The session of the last visit: its cookie can't be read here. The API decides what it permits. */
function lastSession(): Session | undefined {
  try {
    return JSON.parse(localStorage.getItem("orca") ?? "") as Session;
  } catch {
    return undefined;
  }
}

async function start(): Promise<void> {
  session = lastSession();
  const isKnown = session !== undefined;
  if (isKnown) {
    frame();
    open();
  }
  try {
    session = await get<Session>("/session");
  } catch (error) {
    if (error instanceof ApiError && error.status === 401) showLogin();
    else if (!isKnown) notifyStart(error);
    return;
  }
  const isChanged = localStorage.getItem("orca") !== JSON.stringify(session);
  localStorage.setItem("orca", JSON.stringify(session));
  if (!isKnown) frame();
  if (isChanged) open();
  const info = await get<{ name: string }>("/cluster/info").catch(() => undefined);
  if (info?.name) cluster.textContent = `orca · ${info.name}`;
}

function notifyStart(error: unknown): void {
  document.body.replaceChildren(h("main", null, h("h1", null, "orca"), h("p", { class: "bad", role: "alert" }, errorText(error)),
    h("button", { type: "button", onclick: () => void start() }, "Try again")));
}

window.addEventListener("hashchange", () => { if (session) open(); });
document.addEventListener("visibilitychange", () => {
  clearTimeout(timer);
  if (!session) return;
  if (document.hidden) watch(false);
  else if (PAGES[parseAddress().name]?.live) void load(false);
});
const isSignedOn = location.hash === "#signed-on"; // single sign-on has set the cookie, maybe for another person than the last
if (isSignedOn) {
  localStorage.removeItem("orca");
  history.replaceState(null, "", "/");
}
if (isSignedOn || lastSession()) void start();
else showLogin();
