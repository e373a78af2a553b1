/** Jobs with their schedules and last runs. */
import { actionButton } from "./actions.js";
import { get, pathOf } from "./api.js";
import { h, table, type Column } from "./dom.js";
import { age } from "./format.js";
import { address, badge, may, type Place, type View } from "./page.js";
import type { Job } from "./types.js";

export async function jobsPage(place: Place): Promise<View> {
  const { jobs } = await get<{ jobs: readonly Job[] }>("/jobs", place.signal);
  const path = (job: Job, verb: string): string => pathOf("jobs", job.project, job.name, `/${verb}`);
  const columns: readonly Column<Job>[] = [
    { title: "Job", cell: (j) => h("a", { href: address("job", j.project, j.name) }, `${j.project}/${j.name}`) },
    { title: "Status", cell: (j) => [badge(j.status), j.error && h("div", { class: "bad" }, j.error)] },
    { title: "Schedule", cell: (j) => j.schedule || "by hand", minor: true },
    { title: "Next run", cell: (j) => age(j.next) },
    { title: "Last run", cell: (j) => { const [run] = j.runs; return run ? [badge(run.state), " ", age(run.ended ?? run.started), run.reason && ` ${run.reason}`] : "–"; } },
    { title: "", cell: (j) => [h("a", { href: address("logs", j.project, j.name) }, "Logs"), " ", may(place.session, "deployer") && [
      actionButton({ label: "Run now", path: path(j, "run"), done: `${j.project}/${j.name} runs.` }, place.reload), " ",
      j.stopped ? actionButton({ label: "Start", path: path(j, "start"), done: `The schedule of ${j.name} continues.` }, place.reload)
        : actionButton({ label: "Stop", path: path(j, "stop"), done: `${j.name} is stopped.`, question: { text: `Stop the runs and the schedule of ${j.project}/${j.name}?`, button: "Stop" } }, place.reload)]] },
  ];
  return { title: "Jobs", content: [table("Jobs", columns, jobs, "There are no jobs.")] };
}
