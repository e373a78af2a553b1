/** The pages, one on each line. The browser tests read this file, and visit every address in it. */
import type { ComponentType } from "preact";
import type { Role } from "./api/types.js";
import { Overview } from "./pages/applications/overview.js";
import { Services } from "./pages/applications/services.js";
import type { PageProps } from "./ui/address.js";
import type { IconName } from "./ui/icon.js";

/** The sidebar's entries: at most ten. Each opens its first permitted page, and shows that page's icon. */
export const SECTIONS = ["Overview", "Projects", "Services", "Builds", "Databases", "Storage", "Monitoring", "Cluster", "Access", "New application"] as const;
export type Section = (typeof SECTIONS)[number];

export interface Route {
  /** The page's name, then its parts. `:x` stands for any text, and `:x?` may be missing. A page keeps its state when only its `:tab?` changes. */
  readonly address: string;
  readonly title: string;
  /** The sidebar entry that has this page as a tab. Without one, the page is reached from other pages. */
  readonly section?: Section;
  readonly icon?: IconName;
  /** For an address with parts: the name of the page whose section the sidebar marks. */
  readonly under?: string;
  /** The lowest role that may open it. */
  readonly role?: Role;
  /** The API refuses it to tokens that are limited to projects. */
  readonly allProjects?: boolean;
  readonly load: () => Promise<ComponentType<PageProps>>;
}

export const HOME = "overview";

export const ROUTES: readonly Route[] = [
  { address: "overview", title: "Overview", section: "Overview", icon: "gauge", load: () => Promise.resolve(Overview) },

  { address: "projects", title: "Projects", section: "Projects", icon: "folder", load: async () => (await import("./pages/applications/projects.js")).Projects },
  { address: "project/:project", title: "Project", under: "projects", load: async () => (await import("./pages/applications/project.js")).Project },
  { address: "previews", title: "Previews", section: "Projects", icon: "branch", load: async () => (await import("./pages/cluster/previews.js")).Previews },

  { address: "services", title: "Services", section: "Services", icon: "box", load: () => Promise.resolve(Services) },
  { address: "service/:project/:service/:tab?", title: "Service", under: "services", load: async () => (await import("./pages/service/service.js")).Service },
  { address: "logs/:project/:service", title: "Log", under: "services", load: async () => (await import("./pages/service/logs.js")).LogPage },
  { address: "shell/:project/:service", title: "Shell", under: "services", role: "deployer", load: async () => (await import("./pages/service/service.js")).ShellPage },
  { address: "team-login/:project/:service", title: "Team login", under: "services", load: async () => (await import("./pages/access/team_login.js")).TeamLogin },
  { address: "jobs", title: "Jobs", section: "Services", icon: "clock", load: async () => (await import("./pages/applications/jobs.js")).Jobs },
  { address: "job/:project/:job", title: "Job", under: "jobs", load: async () => (await import("./pages/applications/job.js")).Job },

  { address: "builds", title: "Builds", section: "Builds", icon: "tool", load: async () => (await import("./pages/applications/builds.js")).Builds },
  { address: "webhooks/:id?", title: "Webhooks", section: "Builds", icon: "hook", role: "admin", load: async () => (await import("./pages/cluster/webhooks.js")).Webhooks },

  { address: "databases", title: "Databases", section: "Databases", icon: "database", load: async () => (await import("./pages/data/databases.js")).Databases },

  { address: "volumes", title: "Volumes", section: "Storage", icon: "disk", load: async () => (await import("./pages/data/volumes.js")).Volumes },
  { address: "volume/:project/:volume", title: "Volume", under: "volumes", load: async () => (await import("./pages/data/volumes.js")).VolumePage },
  { address: "backups", title: "Backups", section: "Storage", icon: "archive", load: async () => (await import("./pages/data/backups.js")).Backups },

  { address: "alerts", title: "Alerts", section: "Monitoring", icon: "bell", load: async () => (await import("./pages/cluster/alerts.js")).Alerts },
  { address: "events", title: "Events", section: "Monitoring", icon: "pulse", load: async () => (await import("./pages/applications/events.js")).Events },
  { address: "doctor", title: "Doctor", section: "Monitoring", icon: "tool", role: "admin", allProjects: true, load: async () => (await import("./pages/cluster/doctor.js")).Doctor },
  { address: "assistant", title: "Assistant", section: "Monitoring", icon: "chat", load: async () => (await import("./pages/cluster/assistant.js")).Assistant },

  { address: "nodes", title: "Nodes", section: "Cluster", icon: "server", load: async () => (await import("./pages/cluster/nodes.js")).Nodes },
  { address: "node/:node", title: "Node", under: "nodes", load: async () => (await import("./pages/cluster/node.js")).NodePage },
  { address: "operations/:id?", title: "Operations", section: "Cluster", icon: "clock", load: async () => (await import("./pages/cluster/operations.js")).Operations },
  { address: "certificates", title: "Certificates", section: "Cluster", icon: "shield", load: async () => (await import("./pages/cluster/certificates.js")).Certificates },
  { address: "certificate/:domain", title: "Certificate", under: "certificates", load: async () => (await import("./pages/cluster/certificates.js")).CertificatePage },

  { address: "secrets", title: "Secrets", section: "Access", icon: "lock", role: "deployer", load: async () => (await import("./pages/access/secrets.js")).Secrets },
  { address: "tokens", title: "Tokens", section: "Access", icon: "key", role: "admin", load: async () => (await import("./pages/access/tokens.js")).Tokens },
  { address: "users", title: "Users", section: "Access", icon: "user", role: "admin", load: async () => (await import("./pages/access/users.js")).Users },
  { address: "registries", title: "Registries", section: "Access", icon: "layers", role: "admin", load: async () => (await import("./pages/access/registries.js")).Registries },
  { address: "audit", title: "Audit log", section: "Access", icon: "list", role: "admin", load: async () => (await import("./pages/access/audit.js")).Audit },
  { address: "account", title: "Your account", load: async () => (await import("./pages/access/account.js")).Account },
  { address: "cli-login/:ticket?", title: "Approve a CLI login", load: async () => (await import("./pages/access/cli_login.js")).CliLogin },

  { address: "new/:source?/:template?", title: "New application", section: "New application", icon: "plus", role: "deployer", load: async () => (await import("./pages/create/new_application.js")).NewApplication },
  { address: "deploy/:project?/:service?", title: "Deploy a file", section: "New application", under: "services", icon: "file", role: "deployer", load: async () => (await import("./editor/deploy_page.js")).DeployPage },
];
