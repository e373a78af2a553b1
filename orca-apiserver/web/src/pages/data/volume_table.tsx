/** Volumes with their sizes, backups and standby copies: of the cluster, a node or a service. */
import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import type { Schema } from "../../api/types.js";
import { address } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { size, Time } from "../../ui/format.js";
import { Words } from "../../ui/links.js";
import { Table, type Column } from "../../ui/table.js";
import { SLOWLY, useLive } from "../../ui/use_live.js";
import { usersOf, volumeAddress, volumeId, volumeName, type Volume, type VolumeRow } from "./volume.js";
import { isAway, MoveDialog, VolumeActions } from "./volume_actions.js";

/** nodes: undefined until they are known. */
export function VolumeState({ volume, nodes }: { readonly volume: Volume; readonly nodes: readonly Schema<"Node">[] | undefined }): VNode {
  if (volume.state !== "ready") return <Badge state={volume.state} tone={volume.state === "lost" ? "bad" : "busy"} />;
  if (nodes && isAway(volume, nodes)) return <Badge tone="bad">unreachable</Badge>;
  return usersOf(volume).length ? <Badge tone={nodes ? "good" : "neutral"}>in use</Badge> : <Badge tone="neutral">unused</Badge>;
}

export function LastBackup({ volume }: { readonly volume: Volume }): VNode {
  const backup = volume.last_backup;
  if (!backup) return <span class="warning-text">none</span>;
  return <span><Time of={backup.time} />{backup.by_command && <span class="dim nowrap">, by the service</span>}</span>;
}

export function Standby({ volume: { standby } }: { readonly volume: Volume }): VNode {
  if (!standby) return <span class="dim">–</span>;
  const problem = standby.problem || standby.error;
  return <div>{standby.node ? <>{standby.node}, <Time of={standby.time} /></> : "none yet"}{problem && <div class="bad-text remark"><Words text={problem} /></div>}</div>;
}

export function Users({ volume: { project, services, jobs } }: { readonly volume: Volume }): VNode {
  const links = [...services.map((name) => ["service", name] as const), ...jobs.map((name) => ["job", name] as const)];
  return <span class="row names">{links.map(([kind, name]) => <a key={name} href={address(kind, project, name)}>{name}</a>)}</span>;
}

function keyOf(row: VolumeRow): string {
  return `${volumeId(row)} ${row.node} ${row.copy}`;
}

interface Props {
  readonly volumes: readonly VolumeRow[];
  /** The one that all of them are of. */
  readonly project?: string;
  readonly without?: "Node" | "Used by";
  readonly empty: ComponentChildren;
}

export function VolumeTable({ volumes, project, without, empty }: Props): VNode {
  const rows = volumes.filter((row) => !row.old);
  const nodes = useLive("/nodes", rows.length ? {} : null).data?.nodes;
  const measured = useLive("/volumes", rows.length ? { project, size: true } : null, SLOWLY); // each node reads its disk for this
  const sizes = new Map(measured.data?.volumes.map((row) => [keyOf(row), row.size]));
  const [moving, move] = useState<Volume>();
  const columns: Column<VolumeRow>[] = [
    { title: "Volume", cell: (v) => <a class="name" href={volumeAddress(v)}>{project ? volumeName(v) : volumeId(v)}</a> },
    { title: "State", cell: (v) => <VolumeState volume={v} nodes={nodes} /> },
    { title: "Used by", minor: true, cell: (v) => <Users volume={v} /> },
    { title: "Node", cell: (v) => (v.node ? <a href={address("node", v.node)}>{v.node}</a> : "–") },
    { title: "Size", numeric: true, cell: (v) => size(sizes.get(keyOf(v)) ?? null) },
    { title: "Last backup", cell: (v) => <LastBackup volume={v} /> },
    { title: "Standby copy", minor: !rows.some((v) => v.standby), cell: (v) => <Standby volume={v} /> },
    { title: "", cell: (v) => <VolumeActions volume={v} nodes={nodes ?? []} kind="small" onMove={() => { move(v); }} /> },
  ];
  return (
    <>
      <Table label="Volumes" columns={columns.filter(({ title }) => title !== without)} rows={rows} rowKey={keyOf} empty={empty} />
      {moving && <MoveDialog volume={moving} nodes={nodes ?? []} onClose={() => { move(undefined); }} />}
    </>
  );
}
