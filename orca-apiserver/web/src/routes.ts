/** The pages, one on each line. The browser tests read this file, and visit every address in it. */
import type { ComponentType } from "preact";
import type { Role } from "./api/types.js";
import { Overview } from "./pages/applications/overview.js";
import { Services } from "./pages/applications/services.js";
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

export const HOME = "overview";

export const ROUTES: readonly Route[] = [
  { address: "overview", title: "Overview", group: "", icon: "gauge", load: () => Promise.resolve(Overview) },
  { address: "events", title: "Events", group: "", icon: "pulse", load: async () => (await import("./pages/applications/events.js")).Events },
  { address: "projects", title: "Projects", group: "Applications", icon: "folder", load: async () => (await import("./pages/applications/projects.js")).Projects },
  { address: "project/:project", title: "Project", under: "projects", load: async () => (await import("./pages/applications/project.js")).Project },
  { address: "services", title: "Services", group: "Applications", icon: "box", load: () => Promise.resolve(Services) },
  { address: "service/:project/:service/:tab?", title: "Service", under: "services", load: async () => (await import("./pages/service/service.js")).Service },
  { address: "logs/:project/:service", title: "Log", under: "services", load: async () => (await import("./pages/service/logs.js")).LogPage },
  { address: "shell/:project/:service", title: "Shell", under: "services", role: "deployer", load: async () => (await import("./pages/service/service.js")).ShellPage },
  { address: "jobs", title: "Jobs", group: "Applications", icon: "clock", load: async () => (await import("./pages/applications/jobs.js")).Jobs },
  { address: "job/:project/:job", title: "Job", under: "jobs", load: async () => (await import("./pages/applications/job.js")).Job },
  { address: "builds", title: "Builds", group: "Applications", icon: "tool", load: async () => (await import("./pages/applications/builds.js")).Builds },

  { address: "new/:source?/:template?", title: "New application", group: "Applications", icon: "plus", role: "deployer", load: async () => (await import("./pages/create/new_application.js")).NewApplication },
  { address: "deploy/:project?/:service?", title: "Deploy a file", group: "Applications", icon: "file", role: "deployer", load: async () => (await import("./editor/deploy_page.js")).DeployPage },

  { address: "previews", title: "Previews", group: "Applications", icon: "branch", load: async () => (await import("./pages/cluster/previews.js")).Previews },
  { address: "webhooks/:id?", title: "Webhooks", group: "Applications", icon: "hook", role: "admin", load: async () => (await import("./pages/cluster/webhooks.js")).Webhooks },

  { address: "databases", title: "Databases", group: "Data", icon: "database", load: async () => (await import("./pages/data/databases.js")).Databases },
  { address: "volumes", title: "Volumes", group: "Data", icon: "disk", load: async () => (await import("./pages/data/volumes.js")).Volumes },
  { address: "volume/:project/:volume", title: "Volume", under: "volumes", load: async () => (await import("./pages/data/volumes.js")).VolumePage },
  { address: "backups", title: "Backups", group: "Data", icon: "archive", load: async () => (await import("./pages/data/backups.js")).Backups },

  { address: "nodes", title: "Nodes", group: "Cluster", icon: "server", load: async () => (await import("./pages/cluster/nodes.js")).Nodes },
  { address: "node/:node", title: "Node", under: "nodes", load: async () => (await import("./pages/cluster/node.js")).NodePage },
  { address: "operations/:id?", title: "Operations", group: "Cluster", icon: "clock", load: async () => (await import("./pages/cluster/operations.js")).Operations },
  { address: "alerts", title: "Alerts", group: "Cluster", icon: "bell", load: async () => (await import("./pages/cluster/alerts.js")).Alerts },
  { address: "certificates", title: "Certificates", group: "Cluster", icon: "shield", load: async () => (await import("./pages/cluster/certificates.js")).Certificates },
  { address: "certificate/:domain", title: "Certificate", under: "certificates", load: async () => (await import("./pages/cluster/certificates.js")).CertificatePage },
  { address: "doctor", title: "Doctor", group: "Cluster", icon: "tool", role: "admin", allProjects: true, load: async () => (await import("./pages/cluster/doctor.js")).Doctor },
  { address: "assistant", title: "Assistant", group: "Cluster", icon: "chat", load: async () => (await import("./pages/cluster/assistant.js")).Assistant },

  { address: "secrets", title: "Secrets", group: "Access", icon: "lock", role: "admin", load: async () => (await import("./pages/access/secrets.js")).Secrets },
  { address: "tokens", title: "Tokens", group: "Access", icon: "key", role: "admin", load: async () => (await import("./pages/access/tokens.js")).Tokens },
  { address: "registries", title: "Registries", group: "Access", icon: "layers", role: "admin", load: async () => (await import("./pages/access/registries.js")).Registries },
  { address: "audit", title: "Audit log", group: "Access", icon: "list", role: "admin", load: async () => (await import("./pages/access/audit.js")).Audit },
];
