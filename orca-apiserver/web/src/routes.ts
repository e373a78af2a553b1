/** The pages, one on each line. The browser tests read this file, and visit every address in it. */
import type { ComponentType } from "preact";
import type { Role } from "./api/types.js";
import { oldPage } from "./old/adapter.js";
import type { PageProps } from "./ui/address.js";
import type { IconName } from "./ui/icon.js";

export const GROUPS = ["", "Applications", "Data", "Cluster", "Access"] as const;

export interface Route {
  /** The page's name, then its parts. `:x` stands for any text, and `:x?` may be missing. A page keeps its state when only its `:tab?` changes. */
  readonly address: string;
  readonly title: string;
  /** Its place in the side bar; "" is the top. Without a group, the page is reached from others. */
  readonly group?: (typeof GROUPS)[number];
  readonly icon?: IconName;
  /** For a page without a group: the name of the page that the side bar marks. */
  readonly under?: string;
  /** The lowest role that may open it. */
  readonly role?: Role;
  /** The API refuses it to tokens that are limited to projects. */
  readonly allProjects?: boolean;
  readonly load: () => Promise<ComponentType<PageProps>>;
}

export const HOME = "services";

export const ROUTES: readonly Route[] = [
  { address: "services", title: "Services", group: "Applications", icon: "box", load: async () => oldPage((await import("./old/services.js")).servicesPage, true) },
  { address: "service/:project/:service", title: "Service", under: "services", load: async () => oldPage((await import("./old/service.js")).servicePage, true) },
  { address: "logs/:project/:service", title: "Log", under: "services", load: async () => oldPage((await import("./old/logs.js")).logsPage) },
  { address: "shell/:project/:service", title: "Shell", under: "services", role: "deployer", load: async () => oldPage((await import("./old/shell.js")).shellPage) },
  { address: "jobs", title: "Jobs", group: "Applications", icon: "clock", load: async () => oldPage((await import("./old/jobs.js")).jobsPage, true) },
  { address: "job/:project/:job", title: "Job", under: "jobs", load: async () => oldPage((await import("./old/job.js")).jobPage, true) },
  { address: "events", title: "Events", group: "", icon: "pulse", load: async () => oldPage((await import("./old/events.js")).eventsPage, true) },

  { address: "new/:source?/:template?", title: "New application", group: "Applications", icon: "plus", role: "deployer", load: async () => (await import("./pages/create/new_application.js")).NewApplication },
  { address: "deploy/:project?/:service?", title: "Deploy a file", group: "Applications", icon: "file", role: "deployer", load: async () => (await import("./editor/deploy_page.js")).DeployPage },

  { address: "backups", title: "Backups", group: "Data", icon: "archive", load: async () => oldPage((await import("./old/lists.js")).backupsPage, true) },

  { address: "nodes", title: "Nodes", group: "Cluster", icon: "server", load: async () => oldPage((await import("./old/nodes.js")).nodesPage, true) },
  { address: "alerts", title: "Alerts", group: "Cluster", icon: "bell", load: async () => oldPage((await import("./old/lists.js")).alertsPage, true) },
  { address: "certificates", title: "Certificates", group: "Cluster", icon: "shield", load: async () => oldPage((await import("./old/lists.js")).certificatesPage, true) },

  { address: "secrets", title: "Secrets", group: "Access", icon: "lock", role: "admin", load: async () => oldPage((await import("./old/secrets.js")).secretsPage) },
  { address: "webhooks", title: "Webhooks", group: "Access", icon: "hook", role: "admin", load: async () => oldPage((await import("./old/lists.js")).webhooksPage) },
  { address: "tokens", title: "Tokens", group: "Access", icon: "key", role: "admin", load: async () => oldPage((await import("./old/lists.js")).tokensPage) },
  { address: "audit", title: "Audit log", group: "Access", icon: "list", role: "admin", load: async () => oldPage((await import("./old/lists.js")).auditPage, true) },
];
