/** The list of nodes. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Schema, Sparse } from "../../api/types.js";
import { address } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { byName, cores, count, size } from "../../ui/format.js";
import { Icon } from "../../ui/icon.js";
import { Meter, PageHeader } from "../../ui/layout.js";
import { Words } from "../../ui/links.js";
import { Notice } from "../../ui/notice.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { isClusterAdmin } from "../data/volume.js";
import { AddServerDialog } from "./add_server.js";

type Node = Schema<"Node">;

/** What is being done to it, as "reboot: draining"; "" when nothing is. */
export function maintenanceOf({ reboot }: Sparse<Node>): string {
  const work = reboot?.work === "orca" ? `update to ${reboot.version ?? ""}` : reboot?.work === "packages" ? "package update" : "reboot";
  return reboot?.state && reboot.state !== "done" ? `${work}: ${reboot.state}` : "";
}

export function NodeState({ node }: { readonly node: Node }): VNode {
  return node.suspected && node.state !== "unreachable" ? <Badge tone="warning">suspected</Badge> : <Badge state={node.state} />;
}

/** The figures of a node that does not answer are its last ones, and are not shown. */
export function Usage({ node: { used, capacity, state }, of, label }: { readonly node: Node; readonly of: "cpu" | "memory"; readonly label: string }): VNode {
  const all = of === "cpu" ? count(capacity.cpu, "core") : size(capacity.memory);
  const isKnown = state !== "unreachable";
  return <Meter label={label} used={isKnown ? used[of] : 0} of={capacity[of]} text={isKnown ? `${of === "cpu" ? cores(used.cpu) : size(used.memory)} of ${all}` : all} />;
}

const COLUMNS: readonly Column<Node>[] = [
  { title: "Node", cell: (n) => <div><a class="name" href={address("node", n.name)}>{n.name}</a> {n.role === "master" && <span class="tag">master</span>}<div class="remark dim">{n.address}</div></div> },
  { title: "State", cell: (n) => (
    <div>
      <NodeState node={n} /> {n.needs_reboot && <span class="tag">needs a reboot</span>}
      <div class={n.state === "ready" || n.state === "draining" ? "remark dim" : "remark bad-text"}><Words text={n.reason || maintenanceOf(n)} /></div>
    </div>
  ) },
  { title: "CPU", cell: (n) => <div class="usage"><Usage node={n} of="cpu" label="" /></div> },
  { title: "Memory", cell: (n) => <div class="usage"><Usage node={n} of="memory" label="" /></div> },
  { title: "Instances", numeric: true, cell: (n) => n.instances },
  { title: "Version", minor: true, cell: (n) => <span class="clipped">{n.version}</span> },
];

export function Nodes(): VNode {
  const live = useLive("/nodes", {});
  const [adding, setAdding] = useState(false);
  const rank = ({ state }: Node): number => (state === "ready" ? 1 : 0);
  return (
    <>
      <PageHeader title="Nodes" description="The servers in this cluster.">
        {isClusterAdmin() && <button type="button" class="primary" onClick={() => { setAdding(true); }}><Icon name="plus" />Add a server</button>}
      </PageHeader>
      <Loaded of={live}>{({ nodes }) => (
        <>
          <Table label="Nodes" columns={COLUMNS} rows={nodes.toSorted((a, b) => rank(a) - rank(b) || byName(a.name, b.name))} rowKey={(n) => n.name} empty="No node has joined yet." />
          {nodes.length === 1 && <Notice>With a single server, all services are down whenever it is down. Open the node to see the impact of a failure.</Notice>}
          {adding && <AddServerDialog nodes={nodes} onClose={() => { setAdding(false); }} />}
        </>
      )}</Loaded>
    </>
  );
}
