/* Forms that each change one setting of a service or job. They start from the spec that was shown when they opened. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import type { Spec } from "../../api/types.js";
import type { ServiceName } from "../../editor/edit_base.js";
import { notify } from "../../ui/action.js";
import { CheckField, TextField } from "../../ui/form.js";
import { Notice } from "../../ui/notice.js";
import { ON_EVENTS, useLive } from "../../ui/use_live.js";
import { usersOf } from "../data/volume.js";
import { commandText, parseCommand } from "./command_line.js";
import { SpecChange } from "./spec_change.js";

export interface SettingProps {
  readonly at: ServiceName;
  readonly spec: Spec;
  readonly onClose: () => void;
}

interface Edit {
  readonly value: string;
  readonly onChange: (value: string) => void;
}

/* Also returns whether the field was edited. Fields that were not must keep other people's changes. */
export function useField(initial: string | number = ""): readonly [Edit, boolean] {
  const [original] = useState(String(initial));
  const [value, onChange] = useState(original);
  return [{ value, onChange }, value.trim() !== original];
}

export const COMMAND_HINT = "A command with variables, pipes or && runs in /bin/sh.";

export function EditCommand({ at, spec, onClose }: SettingProps): VNode {
  const [command, isEdited] = useField(commandText(spec));
  const change = (latest: Spec): Spec => {
    if (!isEdited) return latest;
    return { ...latest, command: command.value.trim() ? parseCommand(command.value, latest) : undefined };
  };
  return (
    <SpecChange title="Edit the command" at={at} change={change} onClose={onClose}>
      <TextField label="Command" name="command" {...command} hint={`Leave empty to use the image's command. ${COMMAND_HINT}`} />
    </SpecChange>
  );
}

export function EditResources({ at, spec, onClose }: SettingProps): VNode {
  const [memory, isMemoryEdited] = useField(spec.resources?.memory);
  const [cpu, isCpuEdited] = useField(spec.resources?.cpu);
  const change = (latest: Spec): Spec => {
    const resources = { ...latest.resources };
    if (isMemoryEdited) resources.memory = memory.value.trim() || undefined;
    if (isCpuEdited) resources.cpu = cpu.value.trim() ? Number(cpu.value) : undefined;

    const limits: readonly unknown[] = Object.values(resources);
    return { ...latest, resources: limits.some((limit) => limit !== undefined) ? resources : undefined };
  };
  return (
    <SpecChange title="Edit the resource limits" at={at} change={change} onClose={onClose}>
      <TextField label="Memory" name="memory" placeholder="No limit" pattern=" *[0-9.]+ *[A-Za-z]+ *" {...memory} hint="Per instance, such as 512Mi or 2Gi. An instance that exceeds it is killed." />
      <TextField label="CPU" name="cpu" placeholder="No limit" pattern=" *[0-9]*[.]?[0-9]+ *" {...cpu} hint="Cores per instance, such as 0.5 or 2." />
    </SpecChange>
  );
}

export function EditReplicas({ at, current, onClose }: SettingProps & { readonly current: number }): VNode {
  const id = `${at.project}/${at.name}`;
  const [replicas] = useField(current);
  const [isTemporary, setTemporary] = useState(false);
  const change = async (latest: Spec): Promise<Spec | undefined> => {
    if (!isTemporary) return { ...latest, replicas: Number(replicas.value) };

    await send("POST", "/services/{name}/scale", { project: at.project, name: at.name }, { replicas: Number(replicas.value) });
    notify(`Scaling ${id}.`);
    return undefined;
  };
  return (
    <SpecChange title={`Scale ${id}`} at={at} change={change} submit={isTemporary ? "Scale" : "Review"} onClose={onClose}>
      <TextField label="Instances" name="replicas" type="number" min={0} max={10000} required {...replicas} />
      <CheckField label="Temporary" hint="The service file is not changed. Deploying it resets the replica count." value={isTemporary} onChange={setTemporary} />
    </SpecChange>
  );
}

export function EditBranch({ at, spec, onClose }: SettingProps): VNode {
  const [branch, isEdited] = useField(spec.build?.branch ?? "main");
  const change = async (latest: Spec): Promise<Spec> => {
    if (!isEdited) return latest;

    /* Fails if the branch does not exist, which a plan does not check. */
    await send("POST", "/git/outline", {}, { project: at.project, build: { repo: latest.build?.repo, branch: branch.value.trim() } });
    return { ...latest, build: { ...latest.build, branch: branch.value.trim() } };
  };
  return (
    <SpecChange title="Edit the branch" at={at} change={change} onClose={onClose}>
      <TextField label="Branch" name="branch" required {...branch} hint="The branch's latest commit is built and deployed. If a webhook is limited to the old branch, edit the webhook too." />
    </SpecChange>
  );
}

export function accessText({ proxy, preview }: Spec): string {
  if (proxy?.auth === "team") return "Team login required";
  return preview?.auth === "team" ? "Team login required for previews" : "No team login";
}

/* Returns undefined for a table that has no keys left. */
function withTeamAuth<Table extends object>(table: Table | undefined, isOn: boolean): Table | undefined {
  const changed = { ...table, auth: isOn ? "team" : undefined };
  return Object.values(changed).some((value) => value !== undefined) ? changed as Table : undefined;
}

export function EditAccess({ at, spec, onClose }: SettingProps): VNode {
  const [original] = useState({ service: spec.proxy?.auth === "team", previews: spec.preview?.auth === "team" });
  const [service, setService] = useState(original.service);
  const [previews, setPreviews] = useState(original.previews);
  const change = (latest: Spec): Spec => ({
    ...latest,
    proxy: service === original.service ? latest.proxy : withTeamAuth(latest.proxy, service),
    preview: previews === original.previews ? latest.preview : withTeamAuth(latest.preview, previews),
  });
  return (
    <SpecChange title="Edit access" at={at} change={change} onClose={onClose}>
      <CheckField label="Require the team login" name="auth" hint={`Only people who can view project ${at.project} can open this service's domains.`} value={service} onChange={setService} />
      <CheckField label="Require the team login for previews" name="preview_auth" hint="Applies to all services in the project's previews." value={previews} onChange={setPreviews} />
    </SpecChange>
  );
}

export function ScheduleFields({ schedule, tz }: { readonly schedule: Edit; readonly tz: Edit }): VNode {
  return (
    <>
      <TextField label="Schedule" name="schedule" required {...schedule} hint="@hourly, @daily, @weekly, @monthly, or a cron expression such as 30 3 * * * (daily at 03:30)." />
      <TextField label="Time zone" name="tz" placeholder="UTC" {...tz} hint="Such as Europe/Berlin." />
    </>
  );
}

export function EditSchedule({ at, spec, onClose }: SettingProps): VNode {
  const [schedule, isScheduleEdited] = useField(spec.schedule);
  const [tz, isTzEdited] = useField(spec.tz);
  const change = (latest: Spec): Spec => ({
    ...latest,
    schedule: isScheduleEdited ? schedule.value.trim() : latest.schedule,
    tz: isTzEdited ? tz.value.trim() || undefined : latest.tz,
  });
  return <SpecChange title="Edit the schedule" at={at} change={change} onClose={onClose}><ScheduleFields schedule={schedule} tz={tz} /></SpecChange>;
}

export interface Mount {
  readonly source: string;
  readonly target: string;
}

export function mountOf(volume: NonNullable<Spec["volumes"]>[number]): Mount {
  if (typeof volume !== "string") return { source: volume.source ?? "", target: volume.target ?? "" };

  const [source = "", target = ""] = volume.split(":");
  return { source, target };
}

export function AddVolume({ at, onClose }: SettingProps): VNode {
  const [name] = useField(`${at.name}-data`);
  const [path] = useField();
  const source = name.value.trim();
  const copies = useLive("/volumes", { project: at.project }, ON_EVENTS).data?.volumes.filter((volume) => volume.name === source) ?? [];
  const users = [...new Set(copies.flatMap(usersOf))].filter((user) => user !== at.name);
  const warning = copies.length > 0 && (
    <Notice tone="warning" title={`The volume ${at.project}/${source} already exists.`}>
      It will be mounted with its data.{users.length > 0 && ` It is used by ${users.join(", ")}, and ${at.name} could overwrite those files. For an empty volume, choose another name.`}
    </Notice>
  );
  const change = (latest: Spec): Spec => ({ ...latest, volumes: [...latest.volumes ?? [], { source, target: path.value.trim() }] });
  return (
    <SpecChange title="Add a volume" at={at} change={change} warning={warning} onClose={onClose}>
      <TextField label="Mount path" name="target" required placeholder="/app/uploads" {...path} hint="Files that running containers have written there are not copied to the volume, and will be lost." />
      <TextField label="Volume name" name="source" required {...name} hint="The volume is stored on one node, and all instances run there." />
    </SpecChange>
  );
}

export function RemoveVolume({ at, mount, onClose }: SettingProps & { readonly mount: Mount }): VNode {
  const change = (latest: Spec): Spec => {
    const kept = (latest.volumes ?? []).filter((volume) => JSON.stringify(mountOf(volume)) !== JSON.stringify(mount));
    return { ...latest, volumes: kept.length ? kept : undefined };
  };
  return (
    <SpecChange title={`Unmount ${mount.source}?`} at={at} change={change} onClose={onClose}>
      <p>The volume keeps its data. New files in <code>{mount.target}</code> will be lost whenever a container is replaced.</p>
    </SpecChange>
  );
}
