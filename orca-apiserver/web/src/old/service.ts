/** One service: its instances, its revisions, its use of resources, and what one can do with it. */
import { actionButton } from "./actions.js";
import { get, pathOf } from "./api.js";
import { h, table, type Column } from "./dom.js";
import { age, cores, size } from "./format.js";
import { address, badge, may, type Place, type View } from "./page.js";
import type { Instance, Revision, ServiceDetail } from "./types.js";
import { reasonsOf, usageView } from "./usage.js";

function buttons(detail: ServiceDetail, place: Place): HTMLElement | null {
  const { service } = detail;
  if (!may(place.session, "deployer")) return null;
  const { project, name } = service;
  const id = `${project}/${name}`;
  const path = (verb: string): string => pathOf("services", project, name, `/${verb}`);
  return h("div", { class: "buttons" },
    h("a", { class: "button", href: address("deploy", project, name) }, "Edit"),
    actionButton({ label: "Scale", path: path("scale"), done: `${id} is scaled.`, body: (n) => ({ replicas: Number(n) }),
      question: { text: `How many instances of ${id}?`, button: "Scale", field: { label: "Instances", type: "number", value: String(service.replicas) } } }, place.reload),
    detail.spec["backup"] !== undefined && actionButton({ label: "Back up", path: "/backups?project=" + encodeURIComponent(project), done: `${id} is backed up.`, body: () => ({ service: name }) }, place.reload),
    service.status === "canary" && actionButton({ label: "Promote", path: path("promote"), done: `The canary of ${id} has its next weight.` }, place.reload),
    service.stopped
      ? actionButton({ label: "Start", path: path("start"), done: `${id} starts.` }, place.reload)
      : [actionButton({ label: "Restart", path: path("restart"), done: `${id} restarts.`, question: { text: `Replace all instances of ${id}, one after the other?`, button: "Restart" } }, place.reload),
        actionButton({ label: "Stop", path: path("stop"), done: `${id} stops.`, question: { text: `Stop ${id}? It answers no more requests.`, button: "Stop" } }, place.reload)]);
}

function instanceColumns({ service }: ServiceDetail, place: Place): readonly Column<Instance>[] {
  const link = (page: string, instance: Instance, text: string): HTMLElement =>
    h("a", { href: `${address(page, service.project, service.name)}?instance=${instance.id.split(".").pop() ?? ""}`, "aria-label": `${text} of ${instance.id}` }, text);
  return [
    { title: "Instance", cell: (i) => i.id },
    { title: "State", cell: (i) => [badge(i.state), i.state === "running" && !i.ready ? " not ready" : ""] },
    { title: "Node", cell: (i) => i.node },
    { title: "Revision", cell: (i) => i.revision, minor: true },
    { title: "Restarts", cell: (i) => i.restarts, minor: true },
    { title: "CPU", cell: (i) => cores(i.cpu), minor: true },
    { title: "Memory", cell: (i) => size(i.memory), minor: true },
    { title: "Started", cell: (i) => age(i.started), minor: true },
    { title: "", cell: (i) => [link("logs", i, "Logs"), " ", i.state === "running" && may(place.session, "deployer") && link("shell", i, "Shell")] },
  ];
}

function revisionColumns({ service }: ServiceDetail, place: Place): readonly Column<Revision>[] {
  const id = `${service.project}/${service.name}`;
  return [
    { title: "Revision", cell: (r) => r.number },
    { title: "Created", cell: (r) => age(r.created) },
    { title: "By", cell: (r) => r.created_by, minor: true },
    { title: "Image", cell: (r) => r.image, minor: true },
    { title: "Changed", cell: (r) => r.changes ?? "" },
    { title: "", cell: (r) => r.current ? badge(r.state || "current") : may(place.session, "deployer") && actionButton({
      label: "Roll back", path: pathOf("services", service.project, service.name, `/rollback?to=${r.number}`), done: `${id} returns to revision ${r.number}.`,
      question: { text: `Return ${id} to revision ${r.number}?`, button: "Roll back" } }, place.reload) },
  ];
}

export async function servicePage(place: Place): Promise<View> {
  const [project = "", name = ""] = place.parts;
  const [detail, history, usage, why] = await Promise.all([
    get<ServiceDetail>(pathOf("services", project, name), place.signal),
    get<{ revisions: readonly Revision[] }>(pathOf("services", project, name, "/history"), place.signal),
    usageView(project, name, place),
    reasonsOf(project, name, place.signal),
  ]);
  const { service, rollout } = detail;
  const reasons = [...new Set([service.last_error, ...detail.instances.map((i) => i.reason)])].filter(Boolean);
  return {
    title: `${project}/${name}`,
    content: [
      h("p", null, badge(service.status), ` ${service.ready_replicas} of ${service.replicas} ready · revision ${service.revision} · ${service.image}`,
        service.domain && [" · ", service.domain], " · ", h("a", { href: address("logs", project, name) }, "Logs")),
      h("div", null, reasons.map((reason) => h("p", { class: "bad" }, reason)), why.map((reason) => h("p", { class: "dim" }, reason))),
      h("div", null, rollout && rollout.state !== "complete" && h("p", null, "Rollout of revision ", rollout.revision, ": ", badge(rollout.state), " ", rollout.phase)),
      h("div", null, buttons(detail, place)),
      h("h2", null, "Instances"), table("Instances", instanceColumns(detail, place), detail.instances, "No instance runs."),
      h("h2", null, "Usage"), usage,
      h("p", null, ["1h", "24h"].map((since) => [h("a", { href: `${address("service", project, name)}?since=${since}` }, since === "1h" ? "Last hour" : "Last day"), " "])),
      h("h2", null, "Revisions"), table("Revisions", revisionColumns(detail, place), history.revisions, "There is no revision."),
    ],
  };
}
