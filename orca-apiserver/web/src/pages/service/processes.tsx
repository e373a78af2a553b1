/* A service with the workers and scheduled commands that inherit from it, and the form that adds one. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { may } from "../../api/session.js";
import type { Schema, Spec } from "../../api/types.js";
import type { ServiceName } from "../../editor/edit_base.js";
import { address } from "../../ui/address.js";
import { Badge, shownState } from "../../ui/badge.js";
import { TextField } from "../../ui/form.js";
import { readyCount } from "../../ui/format.js";
import { Icon } from "../../ui/icon.js";
import { Card } from "../../ui/layout.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, ON_EVENTS, useLive } from "../../ui/use_live.js";
import { Version } from "../../ui/version.js";
import { firstFree } from "../create/proposals.js";
import { hasShellEntrypoint, parseCommand } from "./command_line.js";
import { COMMAND_HINT, ScheduleFields } from "./setting_forms.js";
import { SpecChange } from "./spec_change.js";
import type { TabProps } from "./tab.js";

type Process = Schema<"Service"> | Schema<"Job">;
type Kind = "service" | "job";

function isJob(process: Process): process is Schema<"Job"> {
  return "runs" in process;
}

function scheduleOf({ schedule }: Schema<"Job">): VNode | string {
  return schedule ? <code class="nowrap">{schedule}</code> : "manual";
}

const COLUMNS: readonly Column<Process>[] = [
  { title: "Process", cell: (p) => <a class="name" href={address(isJob(p) ? "job" : "service", p.project, p.name)}>{p.name}</a> },
  { title: "Status", cell: (p) => <Badge state={isJob(p) ? p.status : shownState(p.status, p.last_error)} /> },
  { title: "Runs", minor: true, cell: (p) => (isJob(p) ? scheduleOf(p) : readyCount(p.ready_replicas, p.replicas)) },
  { title: "Version", cell: (p) => <Version of={p} /> },
];

function AddProcess({ parent, kind, taken, onClose }: { readonly parent: ServiceName; readonly kind: Kind; readonly taken: readonly string[]; readonly onClose: () => void }): VNode {
  const isWorker = kind === "service";
  const [name, setName] = useState(isWorker ? firstFree("worker", (one) => taken.includes(one)) : "");
  const [command, setCommand] = useState("");
  const [schedule, setSchedule] = useState("@daily");
  const [tz, setTz] = useState("");

  const create = (latest: Spec): Spec => {
    if (taken.includes(name)) throw new Error(`${parent.project}/${name} already exists. Choose another name.`);

    const { entrypoint, build } = hasShellEntrypoint(latest) ? latest : {};
    const process = { name, inherit: parent.name, entrypoint, command: parseCommand(command, { entrypoint, build }) };
    return isWorker ? process : { ...process, schedule: schedule.trim(), tz: tz.trim() || undefined };
  };
  return (
    <SpecChange title={isWorker ? "Add a worker" : "Add a scheduled command"} at={parent} creates={kind} change={create} onClose={onClose}>
      <p class="dim">Uses the image and variables of {parent.name}, and is deployed and rolled back with it. Volumes, networks and resource limits are not inherited.</p>
      <TextField label="Name" name="name" required placeholder="cleanup" value={name} onChange={(text) => { setName(text.trim()); }} hint="Lower-case letters, digits and hyphens." />
      <TextField label="Command" name="command" required pattern=".*\S.*" placeholder={isWorker ? "celery -A shop worker" : "python manage.py clearsessions"} value={command} onChange={setCommand} hint={COMMAND_HINT} />
      {!isWorker && <ScheduleFields schedule={{ value: schedule, onChange: setSchedule }} tz={{ value: tz, onChange: setTz }} />}
    </SpecChange>
  );
}

export function Processes({ at, spec, detail }: TabProps): VNode | null {
  const [adding, setAdding] = useState<Kind>();
  const status = useLive("/status", spec.module ? null : { project: at.project }, ON_EVENTS);
  const parent = spec.inherit ?? at.name;
  const all = [...status.data?.services ?? [], ...status.data?.jobs.filter((job) => !job.task) ?? []];
  const processes = [...all.filter(({ name }) => name === parent), ...all.filter(({ inherit }) => inherit === parent)];
  if (spec.module || (detail.connection && processes.length < 2)) return null;

  const actions = may("deployer") && (
    <>
      <button type="button" class="small" onClick={() => { setAdding("service"); }}><Icon name="plus" />Add a worker</button>
      <button type="button" class="small" onClick={() => { setAdding("job"); }}><Icon name="plus" />Add a scheduled command</button>
    </>
  );
  return (
    <>
      <Card title="Processes" flush actions={actions}>
        <Loaded of={status}>{() => <Table label="Processes" columns={COLUMNS} rows={processes} rowKey={({ name }) => name} empty="" />}</Loaded>
      </Card>
      {adding && <AddProcess parent={{ project: at.project, name: parent }} kind={adding} taken={all.map(({ name }) => name)} onClose={() => { setAdding(undefined); }} />}
    </>
  );
}
