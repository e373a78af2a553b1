/** Jobs with their schedules and last runs. */
import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import { may } from "../../api/session.js";
import type { Schema } from "../../api/types.js";
import { ActionButton } from "../../ui/action.js";
import { address } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { CodeBlock } from "../../ui/code.js";
import { Filter, matches } from "../../ui/form.js";
import { Time } from "../../ui/format.js";
import { Empty, PageHeader } from "../../ui/layout.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { Version } from "../../ui/version.js";
import { idOf } from "./service_table.js";

type Job = Schema<"Job">;

const EXAMPLE = `[[job]]
project = "shop"
name = "report"
image = "registry.example.com/shop/report:1"
schedule = "0 3 * * *"`;

export function RunNow({ job, class: kind }: { readonly job: Job; readonly class: string }): VNode {
  const { name, project } = job;
  return <ActionButton role="deployer" class={kind} icon="play" run={() => send("POST", "/jobs/{name}/run", { name, project })} done={`Requested a run of ${idOf(job)}.`}>Run now</ActionButton>;
}

const COLUMNS: readonly Column<Job>[] = [
  { title: "Job", cell: (j) => <><a class="name" href={address("job", j.project, j.name)}>{idOf(j)}</a>{j.error && <div class="second bad-text">{j.error}</div>}</> },
  { title: "Version", minor: true, cell: (j) => <Version of={j} /> },
  { title: "Status", cell: (j) => <Badge state={j.status} /> },
  { title: "Schedule", minor: true, cell: (j) => (j.schedule ? <code class="nowrap">{j.schedule}</code> : "manual") },
  { title: "Last run", cell: ({ runs: [run] }) => <Time of={run?.ended ?? run?.started} none="never" /> },
  { title: "Next run", cell: (j) => <Time of={j.next} /> },
  { title: "", cell: (j) => !j.task && <RunNow job={j} class="small" /> },
];

export function JobTable({ jobs, empty }: { readonly jobs: readonly Job[]; readonly empty: ComponentChildren }): VNode {
  return <Table label="Jobs" columns={COLUMNS} rows={jobs} rowKey={idOf} empty={empty} />;
}

export function Jobs(): VNode {
  const jobs = useLive("/jobs", {});
  const [filter, setFilter] = useState("");
  return (
    <>
      <PageHeader title="Jobs" />
      <Loaded of={jobs}>
        {(data) => (data.jobs.length ? (
          <>
            <div class="row"><Filter label="Filter jobs" value={filter} onChange={setFilter} /></div>
            <JobTable jobs={data.jobs.filter((j) => matches(filter, idOf(j), j.status))} empty="No job matches." />
          </>
        ) : (
          <Empty icon="clock" title="No jobs yet" action={may("deployer") && <a class="button primary" href={address("deploy")}>Deploy a file</a>}>
            <div class="stack">A job runs a container to completion, on a schedule or on demand. To run a command with a service's image, select Add a scheduled command on the service's page.<CodeBlock title="service.toml" text={EXAMPLE} /></div>
          </Empty>
        ))}
      </Loaded>
    </>
  );
}
