/** The list of volumes, and one volume with its copies. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import { ActionButton } from "../../ui/action.js";
import { address, type PageProps } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { Filter, matches } from "../../ui/form.js";
import { count, size, Time } from "../../ui/format.js";
import { Card, Empty, Facts, PageHeader } from "../../ui/layout.js";
import { Words } from "../../ui/links.js";
import { Notice } from "../../ui/notice.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, SLOWLY, useLive } from "../../ui/use_live.js";
import { NewApplication } from "../applications/service_table.js";
import { BackupsCard } from "./backup_table.js";
import { backedUpWith, isClusterAdmin, usersOf, volumeId, volumeRoute } from "./volume.js";
import { MoveDialog, VolumeActions } from "./volume_actions.js";
import { LastBackup, Standby, Users, VolumeState, VolumeTable } from "./volume_table.js";

type Detail = Schema<"Volume">;
type Copy = Detail["copies"][number];

export function Volumes(): VNode {
  const live = useLive("/volumes", {});
  const [filter, setFilter] = useState("");
  const unsaved = live.data?.volumes.filter((v) => !v.old && !v.last_backup && usersOf(v).length).length ?? 0;
  return (
    <>
      <PageHeader title="Volumes" description="Persistent storage for services." />
      {unsaved > 0 && <Notice tone="warning" actions={<a class="button small" href={address("backups")}>Go to backups</a>}>{count(unsaved, "volume in use has", "volumes in use have")} no backup.</Notice>}
      <Loaded of={live}>{({ volumes }) => (volumes.length ? (
        <>
          <div class="row"><Filter label="Filter volumes" value={filter} onChange={setFilter} /></div>
          <VolumeTable volumes={volumes.filter((v) => matches(filter, volumeId(v), v.node, ...usersOf(v)))} empty="No volume matches the filter." />
        </>
      ) : (
        <Empty icon="disk" title="No volumes yet" action={<NewApplication />}>
          Add one to a service's configuration: <code>volumes = ["data:/var/lib/app"]</code>
        </Empty>
      ))}</Loaded>
    </>
  );
}

function Operations({ volume: { operation, last_operation: last, reason, seed_note: seed, state } }: { readonly volume: Detail }): VNode {
  return (
    <>
      {reason && <Notice tone={state === "lost" ? "bad" : "neutral"}>{reason}</Notice>}
      {seed && <Notice tone="warning"><Words text={seed} /></Notice>}
      {operation && <Notice tone="busy">A {operation.kind} on {operation.node} is in progress: {operation.phase}. Requested by {operation.by} <Time of={operation.requested} />.</Notice>}
      {!operation && last?.error && <Notice tone="bad" title={<>The {last.kind} requested <Time of={last.requested} /> failed</>}><Words text={last.error} /></Notice>}
    </>
  );
}

function OldCopyActions({ volume, copy }: { readonly volume: Detail; readonly copy: Copy }): VNode {
  const id = volumeId(volume);
  const which = <>copy {copy.number} on {copy.node}, which was replaced <Time of={copy.since} /></>;
  return (
    <>
      <ActionButton role="admin" class="small" run={() => send("POST", "/volumes/{name}/revert", volumeRoute(volume), { copy: copy.number })}
        question={{ title: `Revert ${id} to an old copy?`, text: <>The volume's services will restart with {which}. The current data is kept as an old copy for at least a week.</>, button: "Revert to this copy", typedName: id }}>Revert</ActionButton>
      <ActionButton role="admin" class="small danger" run={() => send("DELETE", "/volumes/{name}", { ...volumeRoute(volume), copy: copy.number })} done="Old copy deleted."
        question={{ title: `Delete an old copy of ${id}?`, text: <>This deletes {which}. The active copy is not affected.</>, button: "Delete copy", typedName: id }}>Delete</ActionButton>
    </>
  );
}

export function VolumePage({ parts: [project = "", name = ""] }: PageProps): VNode {
  const live = useLive("/volumes/{name}", { name, project });
  const measured = useLive("/volumes/{name}", live.data ? { name, project, size: true } : null, SLOWLY).data;
  const nodes = useLive("/nodes", {}).data?.nodes;
  const [moving, setMoving] = useState(false);
  const sizeOf = (is: (copy: Copy) => boolean): string => size(measured?.copies.find(is)?.size ?? null);
  const columns = (volume: Detail): Column<Copy>[] => [
    { title: "Copy", cell: (c) => <span class="row">{c.number}<Badge tone={c.role === "current" ? "busy" : "neutral"}>{c.role}</Badge></span> },
    { title: "Node", cell: (c) => c.node || "–" },
    { title: "Size", numeric: true, cell: (c) => sizeOf(({ number }) => number === c.number) },
    { title: "Since", cell: (c) => <Time of={c.since} /> },
    { title: "Expires", cell: (c) => <Time of={c.expires} /> },
    { title: "Origin", minor: true, cell: (c) => c.origin },
    { title: "", cell: (c) => c.role === "old" && isClusterAdmin() && <OldCopyActions volume={volume} copy={c} /> },
  ];
  return (
    <>
      <PageHeader title={`${project}/${name}`} crumbs={[{ title: "Volumes", href: address("volumes") }]} badge={live.data && <VolumeState volume={live.data} nodes={nodes} />}>
        {live.data && <VolumeActions volume={live.data} nodes={nodes ?? []} onMove={() => { setMoving(true); }} />}
      </PageHeader>
      <Loaded of={live}>{(volume) => (
        <>
          <Operations volume={volume} />
          <Card>
            <Facts of={{
              "Used by": usersOf(volume).length ? <Users volume={volume} /> : "nothing", Node: volume.node && <a href={address("node", volume.node)}>{volume.node}</a>,
              Size: sizeOf(({ role }) => role === "current"), "Last backup": <LastBackup volume={volume} />, "Standby copy": volume.standby ? <Standby volume={volume} /> : "none",
            }} />
          </Card>
          <Card title="Copies" description="After a restore or move, the old copy is kept for a week." flush>
            <Table label="Copies" columns={columns(volume)} rows={volume.copies} rowKey={(c) => c.number} empty="No node has a copy." />
          </Card>
          <BackupsCard project={project} service={backedUpWith(volume)[0]}
            only={(b) => (b.by_command || !b.volumes.length ? usersOf(volume).includes(b.service) : b.volumes.includes(volume.name) && b.slot === volume.slot)} />
          {moving && <MoveDialog volume={volume} nodes={nodes ?? []} onClose={() => { setMoving(false); }} />}
        </>
      )}</Loaded>
    </>
  );
}
