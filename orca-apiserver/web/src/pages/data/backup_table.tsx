/** Backups, the newest first, with what is being done with them. */
import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import { may } from "../../api/session.js";
import type { Schema, ServiceSpec } from "../../api/types.js";
import { ActionButton } from "../../ui/action.js";
import { address } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { size, Time } from "../../ui/format.js";
import { Card, Empty } from "../../ui/layout.js";
import { Words } from "../../ui/links.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { RestoreDialog } from "./restore.js";
import { isClusterAdmin } from "./volume.js";

type Backup = Schema<"Backup">;

function isOfCluster(backup: Backup): boolean {
  return backup.project === "_";
}

export function subjectOf(backup: Backup): string {
  return isOfCluster(backup) ? "Cluster state and keys" : `${backup.project}/${backup.service}${backup.slot && `@${backup.slot}`}`;
}

function isOpen(use: Backup["restore"]): boolean {
  return use !== null && !use.ended;
}

function State({ backup: { state, error, incomplete, restore, progress } }: { readonly backup: Backup }): VNode {
  const isBusy = state === "running" || state === "waiting";
  return (
    <div>
      {isOpen(restore) ? <Badge tone="busy">restoring</Badge> : <Badge state={state} tone={isBusy ? "busy" : undefined} />}
      {progress?.step && <div class="remark dim">{progress.step}{progress.percent > 0 && `, ${progress.percent}%`}</div>}
      {(error || incomplete) && <div class={error ? "remark bad-text" : "remark dim"}><Words text={error || incomplete} /></div>}
      {restore?.error && <div class="remark bad-text">The restore requested <Time of={restore.requested} /> failed: <Words text={restore.error} /></div>}
      {restore?.ended && !restore.error && <div class="remark dim">Restored {restore.to && `into ${restore.to} `}<Time of={restore.ended} /></div>}
      {restore?.note && <div class="remark dim"><Words text={restore.note} /></div>}
    </div>
  );
}

function Proof({ backup: { verify } }: { readonly backup: Backup }): VNode {
  if (!verify) return <span class="dim">no</span>;
  if (!verify.ended) return <Badge tone="busy">verifying</Badge>;
  if (verify.error) return <div><Badge state="failed" /><div class="remark bad-text">{verify.error}</div></div>;

  return <div><Time of={verify.ended} />{verify.depth === "files" && " (files only)"}<div class="remark dim"><Words text={verify.summary ?? ""} /></div></div>;
}

function contentOf(backup: Backup): string {
  return backup.by_command ? `managed by the service${backup.name && `: ${backup.name}`}` : isOfCluster(backup) ? "" : backup.volumes.join(", ");
}

function Actions({ backup, onRestore }: { readonly backup: Backup; readonly onRestore: () => void }): VNode | null {
  const isThere = backup.by_command ? backup.state === "complete" : backup.targets.some(({ snapshot }) => snapshot);
  if (!may("admin") || !backup.ended || !isThere || isOpen(backup.restore)) return null;
  return (
    <>
      {!isOpen(backup.verify) && (
        <ActionButton role="admin" class="small" label={`Verify ${backup.id}`} run={() => send("POST", "/backups/{name}/verify", { name: backup.id })} done={`${backup.id} is being verified.`}>Verify</ActionButton>
      )}
      {!backup.by_command && !isOfCluster(backup) && <button type="button" class="small" aria-label={`Restore ${backup.id}`} onClick={onRestore}>Restore</button>}
    </>
  );
}

export function BackupTable({ backups, named, empty }: { readonly backups: readonly Backup[]; readonly named?: boolean; readonly empty: ComponentChildren }): VNode {
  const [restoring, restore] = useState<Backup>();
  const columns: Column<Backup>[] = [
    { title: "Backup", cell: (b) => <div><strong>{named ? subjectOf(b) : b.id}</strong><div class="remark dim">{[named ? b.id : b.slot && `@${b.slot}`, contentOf(b)].filter(Boolean).join(" · ")}</div></div> },
    { title: "State", cell: (b) => <State backup={b} /> },
    { title: "Created", cell: (b) => <Time of={b.requested} /> },
    { title: "Node", minor: true, cell: (b) => b.node },
    { title: "Size", numeric: true, cell: (b) => size(b.size || (b.state === "complete" && !b.by_command) ? b.size : null) },
    { title: "Verified", cell: (b) => <Proof backup={b} /> },
    { title: "", cell: (b) => <Actions backup={b} onRestore={() => { restore(b); }} /> },
  ];
  return (
    <>
      <Table label="Backups" columns={columns} rows={backups.toSorted((a, b) => Date.parse(b.requested ?? "") - Date.parse(a.requested ?? ""))} rowKey={(b) => b.id} empty={empty} />
      {restoring && <RestoreDialog backup={restoring} onClose={() => { restore(undefined); }} />}
    </>
  );
}

export function backUp(project: string, service: string): Promise<unknown> {
  return send("POST", "/backups", { project }, { service });
}

interface CardProps {
  readonly project: string;
  /** The one that the button backs up. */
  readonly service: string | undefined;
  readonly only: (backup: Backup) => boolean;
}

/** Some backups of a project. */
export function BackupsCard({ project, service, only }: CardProps): VNode {
  const live = useLive("/backups", { project });
  const isService = useLive("/volumes", service ? { project } : null).data?.volumes.some((v) => v.services.includes(service ?? ""));
  const spec: ServiceSpec | undefined = useLive("/services/{name}", service && isService ? { name: service, project } : null).data?.spec ?? undefined;
  const byCommand = Boolean(spec?.backup?.command);
  const works = byCommand || live.data?.has_targets;
  const button = service && works && <ActionButton role="deployer" class="small" icon="archive" run={() => backUp(project, service)} done={`${project}/${service} is being backed up.`}>Back up now</ActionButton>;
  const noTarget = (
    <Empty icon="archive" title="Backups are not set up" action={isClusterAdmin() && <a class="button primary" href={address("backups")}>Set up backups</a>}>
      The cluster has no backup target{!isClusterAdmin() && ". Ask an admin to add one"}.
    </Empty>
  );
  return (
    <Card title="Backups" description={byCommand && <>This service uses its own backup and restore tools. For PostgreSQL, use <code>orcactl db restore</code></>} actions={button} flush>
      <Loaded of={live}>{({ backups }) => <BackupTable backups={backups.filter(only)} empty={works ? "No backups yet." : noTarget} />}</Loaded>
    </Card>
  );
}
