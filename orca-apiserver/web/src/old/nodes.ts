/** The nodes, and what runs on each. */
import { actionButton } from "./actions.js";
import { get } from "./api.js";
import { h } from "./dom.js";
import { cores, size } from "./format.js";
import { address, badge, may, type Place, type View } from "./page.js";
import type { ClusterNode, Top } from "./types.js";

function meter(label: string, used: number, of: number, text: string): HTMLElement {
  return h("label", { class: "meter" }, h("span", null, label), h("span", null, text), h("meter", { min: 0, max: of || 1, value: Math.min(used, of), high: of * 0.9 }));
}

function nodeView(node: ClusterNode, top: Top, place: Place): HTMLElement {
  const instances = top.services.flatMap((s) => s.instances.filter((i) => i.node === node.name).map((i) => ({ ...i, service: s.service })));
  const path = `/cluster/nodes/${encodeURIComponent(node.name)}`;
  return h("section", { class: "card", "data-key": node.name, "aria-label": node.name },
    h("h2", null, node.name, " ", badge(node.state)),
    h("p", { class: "dim" }, `${node.role} · ${node.address} · orca ${node.version}`),
    h("div", null, node.reason && h("p", { class: "bad" }, node.reason)),
    meter("CPU", node.used.cpu, node.capacity.cpu, `${cores(node.used.cpu)} of ${cores(node.capacity.cpu)}`),
    meter("Memory", node.used.memory, node.capacity.memory, `${size(node.used.memory)} of ${size(node.capacity.memory)}`),
    h("ul", { class: "instances" }, instances.map((i) => {
      const [project = "", name = ""] = i.service.split("/");
      return h("li", null, h("a", { href: address("service", project, name) }, i.id), " ", badge(i.state), " ", h("span", { class: "dim" }, size(i.memory)));
    })),
    h("div", { class: "buttons" }, may(place.session, "admin") && (node.state === "draining"
      ? actionButton({ label: "Undrain", path: `${path}/undrain`, done: `${node.name} gets instances again.` }, place.reload)
      : actionButton({ label: "Drain", path: `${path}/drain`, done: `${node.name} is drained.`, question: { text: `Move all instances away from ${node.name}?`, button: "Drain" } }, place.reload))));
}

export async function nodesPage(place: Place): Promise<View> {
  const [{ nodes }, top] = await Promise.all([get<{ nodes: readonly ClusterNode[] }>("/nodes", place.signal), get<Top>("/top", place.signal)]);
  return { title: "Nodes", content: [h("div", { class: "cards" }, nodes.map((node) => nodeView(node, top, place)))] };
}
