/** One job: its runs with their results, and the log of one. */
import type { VNode } from "preact";
import { send } from "../../api/client.js";
import { may } from "../../api/session.js";
import type { Schema } from "../../api/types.js";
import { ActionButton } from "../../ui/action.js";
import { address, navigate, setQuery, withQuery, type PageProps } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { between, Time } from "../../ui/format.js";
import { Icon } from "../../ui/icon.js";
import { Card, Facts, PageHeader } from "../../ui/layout.js";
import { Words } from "../../ui/links.js";
import { Notice } from "../../ui/notice.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, useLive, type Live } from "../../ui/use_live.js";
import { Commit, shortImage } from "../../ui/version.js";
import { Log } from "../service/logs.js";
import { Settings } from "../service/settings.js";
import { Console } from "../service/shell.js";
import { FailedBuild } from "../service/trouble.js";
import { RunNow } from "./jobs.js";
import { idOf } from "./service_table.js";

const COLUMNS: readonly Column<Schema<"JobRun">>[] = [
  { title: "Run", cell: (r) => <strong class="nowrap">Run {r.run}</strong> },
  { title: "Result", cell: (r) => <><Badge state={r.state} />{(r.reason || Boolean(r.exit_code)) && <div class="second dim">{r.reason || `exit code ${r.exit_code ?? ""}`}</div>}</> },
  { title: "Started", cell: (r) => <Time of={r.started} /> },
  { title: "Duration", numeric: true, cell: (r) => between(r.started, r.ended) },
  { title: "By", minor: true, cell: (r) => r.by },
  { title: "Node", minor: true, cell: (r) => r.node },
  { title: "", cell: ({ run, started, node }) => run !== null && Boolean(started ?? node) && <button type="button" class="small" aria-label={`Logs for run ${run}`} onClick={() => { setQuery("run", String(run)); }}>Logs</button> },
];

function Actions({ job }: { readonly job: Schema<"Job"> }): VNode {
  const at = { name: job.name, project: job.project };
  const id = idOf(job);
  const remove = async (): Promise<void> => {
    await send("DELETE", "/jobs/{name}", at);
    navigate(address("jobs"));
  };
  return (
    <>
      <ActionButton role="deployer" class="danger" run={remove} done={`${id} deleted.`}
        question={{ title: `Delete job ${id}?`, text: "This deletes the job's schedule, run history and logs. Volumes are kept.", button: "Delete", danger: true }}>Delete</ActionButton>
      {job.stopped ? <ActionButton role="deployer" run={() => send("POST", "/jobs/{name}/start", at)} done={`Resumed the schedule for ${id}.`}>Start</ActionButton> : (
        <ActionButton role="deployer" run={() => send("POST", "/jobs/{name}/stop", at)} done={`${id} stopped.`}
          question={{ title: `Stop ${id}?`, text: "This stops active runs and suspends the schedule until you start the job again.", button: "Stop", danger: true }}>Stop</ActionButton>
      )}
      {!job.task && may("deployer") && <a class="button" href={withQuery(address("deploy", job.project, job.name), { kind: "job" })}><Icon name="edit" />Edit</a>}
      {!job.task && <RunNow job={job} class="primary" />}
    </>
  );
}

export function Job({ parts: [project = "", name = ""], query }: PageProps): VNode {
  const detail = useLive("/jobs/{name}", { name, project }) as Live<Schema<"JobDetail">>; /* only `?run=` returns a Run */
  const job = detail.data?.job;
  const run = Number(query.get("run")) || job?.runs.find((one) => one.started ?? one.node)?.run;
  return (
    <>
      <PageHeader title={`${project}/${name}`} crumbs={[{ title: "Jobs", href: address("jobs") }, { title: project, href: address("project", project) }]} badge={job && <Badge state={job.status} />}>
        {job && <Actions job={job} />}
      </PageHeader>
      <Loaded of={detail}>
        {({ job: { error, schedule, tz, next, last_success: lastSuccess, image, commit, subject, inherit, runs, task, failed_build: failedBuild }, spec }) => (
          <>
            {failedBuild && <FailedBuild build={failedBuild} />}
            {error && <Notice tone="bad"><Words text={error} /></Notice>}
            <Card>
              <Facts of={{
                Schedule: schedule ? <><code>{schedule}</code> {tz}</> : "manual", "Next run": <Time of={next} />, "Last success": <Time of={lastSuccess} none="never" />,
                Commit: commit && <Commit commit={commit} subject={subject} />, Image: !commit && <span title={image}>{shortImage(image)}</span>,
                "Inherits from": inherit && <a href={address("service", project, inherit)}>{inherit}</a>,
              }} />
            </Card>
            {run && <Card title={`Logs for run ${run}`}><Log key={run} label={`Logs for run ${run}`} source={{ name, project, run }} query={query} short /></Card>}
            <Card title="Runs" flush><Table label="Runs" columns={COLUMNS} rows={runs} rowKey={(r) => r.run ?? 0} empty="No runs yet." /></Card>
            {!task && spec && <Settings at={{ project, name, isJob: true }} spec={spec} />}
            {!task && may("deployer") && <Card title="Console"><Console key={`${project}/${name}`} at={{ project, name }} /></Card>}
          </>
        )}
      </Loaded>
    </>
  );
}
