/** One job: its runs with their results. */
import { get, pathOf } from "./api.js";
import { h, table } from "./dom.js";
import { age } from "./format.js";
import { address, badge, type Place, type View } from "./page.js";
import type { Job } from "./types.js";

export async function jobPage({ parts, signal }: Place): Promise<View> {
  const [project = "", name = ""] = parts;
  const { job } = await get<{ job: Job }>(pathOf("jobs", project, name), signal);
  return { title: `${project}/${name}`, content: [
    h("p", null, badge(job.status), job.schedule ? ` ${job.schedule} · next run ` : " runs by hand", job.schedule && age(job.next)),
    h("div", null, job.error && h("p", { class: "bad" }, job.error)),
    table("Runs", [
      { title: "Run", cell: (r) => r.run },
      { title: "Result", cell: (r) => [badge(r.state), r.exit_code !== null && ` exit code ${r.exit_code}`, r.reason && h("div", { class: "dim" }, r.reason)] },
      { title: "Started", cell: (r) => age(r.started) },
      { title: "Ended", cell: (r) => age(r.ended), minor: true },
      { title: "By", cell: (r) => r.by, minor: true },
      { title: "Node", cell: (r) => r.node, minor: true },
      { title: "", cell: (r) => r.run !== null && h("a", { href: `${address("logs", project, name)}?run=${r.run}`, "aria-label": `Log of run ${r.run}` }, "Log") },
    ], job.runs, "It has not run yet."),
  ] };
}
