/** One node: its capacity, what runs there, and drain, reboot and removal. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { ApiError, send } from "../../api/client.js";
import type { Schema, Sparse } from "../../api/types.js";
import { ActionButton, notify } from "../../ui/action.js";
import { address, navigate, serviceAddress, type PageProps } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { Dialog } from "../../ui/dialog.js";
import { CheckField, Form, TextField } from "../../ui/form.js";
import { cores, count, size, Time } from "../../ui/format.js";
import { Card, Empty, Facts, PageHeader } from "../../ui/layout.js";
import { Words } from "../../ui/links.js";
import { Notice } from "../../ui/notice.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { isClusterAdmin, volumeId, type VolumeRow } from "../data/volume.js";
import { LastBackup, VolumeTable } from "../data/volume_table.js";
import { NodeLoss } from "./node_loss.js";
import { maintenanceOf, NodeState, Usage } from "./nodes.js";
import { showOperation } from "./operations.js";

type Node = Schema<"Node">;
type Instance = Schema<"Top">["services"][number]["instances"][number] & { readonly service: string };

const COLUMNS: readonly Column<Instance>[] = [
  { title: "Instance", cell: (i) => <a class="name" href={serviceAddress(i.service)}>{i.id}</a> },
  { title: "State", cell: (i) => <Badge state={i.state} /> },
  { title: "CPU", numeric: true, cell: (i) => cores(i.cpu) },
  { title: "Memory", numeric: true, cell: (i) => size(i.memory) },
];

/** The API refuses a node with instances or the only copy of a volume; only after that is force offered. */
function RemoveDialog({ node: { name }, volumes, onClose }: { readonly node: Node; readonly volumes: readonly VolumeRow[]; readonly onClose: () => void }): VNode {
  const [typed, setTyped] = useState("");
  const [refused, setRefused] = useState(false);
  const [force, setForce] = useState(false);
  const remove = async (): Promise<void> => {
    await send("DELETE", "/cluster/nodes/{name}", force ? { name, force } : { name }).catch((error: unknown) => {
      if (error instanceof ApiError && error.status === 409) setRefused(true);
      throw error;
    });
    navigate(address("nodes"));
    notify(`${name} removed.`);
  };
  return (
    <Dialog title={`Remove node ${name}?`} onClose={onClose}>
      <Form submit="Remove node" danger disabled={typed.trim() !== name} onSubmit={remove} onCancel={onClose}>
        <p>The node's keys are revoked immediately. To use the server again, you must rejoin it.</p>
        {volumes.length > 0 && (
          <Notice tone="bad" title="These volumes will be lost"><ul>{volumes.map((v) => <li key={volumeId(v)}>{volumeId(v)}, last backup: <LastBackup volume={v} /></li>)}</ul></Notice>
        )}
        <TextField id="typed-name" label={<>Type <code>{name}</code> to confirm</>} value={typed} onChange={setTyped} />
        {refused && <CheckField name="force" label="Force removal and abandon the node's instances and volumes" value={force} onChange={setForce} />}
      </Form>
    </Dialog>
  );
}

function Actions({ node: { name, state, role, instances }, hasVolumes, onRemove }: { readonly node: Node; readonly hasVolumes: boolean; readonly onRemove: () => void }): VNode {
  const moves = `This node has ${count(instances, "instance")}. Instances move to other nodes that have capacity${hasVolumes ? ". Instances with volumes stay until you move their volumes" : ""}.`;
  return (
    <>
      {state === "draining"
        ? <ActionButton role="admin" run={() => send("POST", "/cluster/nodes/{name}/undrain", { name })} done={`${name} accepts instances again.`}>Undrain</ActionButton>
        : <ActionButton role="admin" run={() => send("POST", "/cluster/nodes/{name}/drain", { name })} done={`${name} is being drained.`} question={{ title: `Drain ${name}?`, text: moves, button: "Drain" }}>Drain</ActionButton>}
      <ActionButton role="admin" run={() => send("POST", "/cluster/nodes/{name}/drill", { name }).then(showOperation)}
        question={{ title: `Run a drill on ${name}?`, text: "The node is drained for up to five minutes while orca checks service availability. It then returns to its current state.", button: "Start drill" }}>Run drill</ActionButton>
      {state !== "unreachable" && (
        <ActionButton role="admin" run={() => send("POST", "/cluster/nodes/{name}/reboot", { name })} done={`${name} will be drained and rebooted.`}
          question={{ title: `Reboot ${name}?`, text: `The node is drained first. Services that cannot move are down during the reboot${role === "master" ? ". The web UI may also be unavailable" : ""}.`, button: "Reboot", danger: true }}>Reboot</ActionButton>
      )}
      {role !== "master" && <button type="button" class="danger" onClick={onRemove}>Remove</button>}
    </>
  );
}

function Troubles({ node }: { readonly node: Node }): VNode {
  const reboot = (node as Sparse<Node>).reboot;
  const maintenance = maintenanceOf(node);
  return (
    <>
      {node.problems.map(({ check, text, remedy }) => <Notice key={check + text} tone="bad" title={text}><Words text={remedy} /></Notice>)}
      {!node.problems.length && node.reason && <Notice tone={node.state === "unreachable" ? "bad" : "warning"}><Words text={node.reason} /></Notice>}
      {maintenance && <Notice tone={reboot?.state === "failed" ? "bad" : "busy"} title={maintenance}>{reboot?.error || reboot?.waits_for}</Notice>}
      {node.needs_reboot && !maintenance && <Notice tone="warning">Updated packages need a reboot.</Notice>}
    </>
  );
}

function Details({ node, volumes }: { readonly node: Node; readonly volumes: readonly VolumeRow[] }): VNode {
  const top = useLive("/top", {});
  const labels = Object.entries(node.labels);
  const isAway = node.state === "unreachable";
  return (
    <>
      <Troubles node={node} />
      <Card>
        <div class="columns meters"><Usage node={node} of="cpu" label="CPU" /><Usage node={node} of="memory" label="Memory" /></div>
        <Facts of={{ Address: node.address, [isAway ? "Unreachable since" : "Connected since"]: <Time of={node.since} />, orca: node.version, Docker: node.docker_version, Kernel: `${node.kernel} ${node.arch}`.trim() }} />
        {labels.length > 0 && <div class="row">{labels.map(([key, value]) => <span key={key} class="tag clipped">{key}={value}</span>)}</div>}
      </Card>
      <NodeLoss name={node.name} />
      <Card title="Instances" flush>
        <Loaded of={top}>{({ services }) => (
          <Table label="Instances" columns={COLUMNS} rowKey={(i) => i.id} empty="No instances on this node."
            rows={services.flatMap(({ service, instances }) => instances.filter((i) => i.node === node.name).map((i) => ({ ...i, service, state: isAway ? "unreachable" : i.state })))} />
        )}</Loaded>
      </Card>
      {volumes.length > 0 && <Card title="Volumes" flush><VolumeTable volumes={volumes} without="Node" empty={null} /></Card>}
    </>
  );
}

export function NodePage({ parts: [name = ""] }: PageProps): VNode {
  const live = useLive("/nodes", {});
  const volumes = useLive("/volumes", {}).data?.volumes.filter((v) => v.node === name && !v.old) ?? [];
  const [removing, setRemoving] = useState(false);
  const node = live.data?.nodes.find((one) => one.name === name);
  return (
    <>
      <PageHeader title={name} crumbs={[{ title: "Nodes", href: address("nodes") }]} badge={node && <><NodeState node={node} />{node.role === "master" && <span class="tag">master</span>}</>}>
        {node && isClusterAdmin() && <Actions node={node} hasVolumes={volumes.length > 0} onRemove={() => { setRemoving(true); }} />}
      </PageHeader>
      <Loaded of={live}>{() => (node ? <Details node={node} volumes={volumes} /> : <Empty icon="server" title="Node not found" action={<a class="button" href={address("nodes")}>All nodes</a>} />)}</Loaded>
      {node && removing && <RemoveDialog node={node} volumes={volumes} onClose={() => { setRemoving(false); }} />}
    </>
  );
}
