/** All services, those with problems first, below what is wrong. */
import { get } from "./api.js";
import { h, table, type Column } from "./dom.js";
import { cores, size } from "./format.js";
import { address, badge, isBad, type Place, type View } from "./page.js";
import type { Service, Status } from "./types.js";

const COLUMNS: readonly Column<Service>[] = [
  { title: "Service", cell: (s) => h("a", { href: address("service", s.project, s.name) }, `${s.project}/${s.name}`) },
  { title: "Status", cell: (s) => badge(s.status) },
  { title: "Ready", cell: (s) => `${s.ready_replicas}/${s.replicas}` },
  { title: "Image", cell: (s) => s.image, minor: true },
  { title: "Domain", cell: (s) => s.domain, minor: true },
  { title: "Nodes", cell: (s) => s.nodes.join(", "), minor: true },
  { title: "CPU", cell: (s) => cores(s.cpu), minor: true },
  { title: "Memory", cell: (s) => size(s.memory), minor: true },
];

export function healthView(status: Status): HTMLElement {
  if (status.well) return h("p", { class: "health good" }, status.summary);
  return h("section", { class: "health bad", "aria-label": "What is wrong" },
    h("ul", null, [...status.reasons, ...status.problems].map((reason) => h("li", null, reason))));
}

export async function servicesPage({ signal, query }: Place): Promise<View> {
  const status = await get<Status>("/status", signal);
  const project = query.get("project");
  const services = status.services.filter((s) => !project || s.project === project).sort((a, b) => Number(isBad(b.status)) - Number(isBad(a.status)));
  return { title: project ? `Services of ${project}` : "Services", content: [healthView(status), table("Services", COLUMNS, services, "There are no services yet.")] };
}
