/** All projects, each with the state of its services. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Schema } from "../../api/types.js";
import { address } from "../../ui/address.js";
import { Badge, toneOf } from "../../ui/badge.js";
import { Filter, matches } from "../../ui/form.js";
import { byName, count, size } from "../../ui/format.js";
import { Empty, PageHeader } from "../../ui/layout.js";
import { SiteLink } from "../../ui/links.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { NewApplication, trouble, type ServiceSummary } from "./service_table.js";

const NAMED_MAX = 6;

interface Members {
  readonly services: ServiceSummary[];
  readonly jobs: Schema<"Job">[];
}

function troubled({ services, jobs }: Members): number {
  return services.filter(trouble).length + jobs.filter((job) => job.error || toneOf(job.status) === "bad").length;
}

export function ProjectBadge({ members }: { readonly members: Members }): VNode {
  const { services } = members;
  const problems = troubled(members);
  if (problems) return <Badge tone="bad">{count(problems, "problem")}</Badge>;
  if (services.some((s) => toneOf(s.status) === "busy")) return <Badge state="deploying" />;
  return <Badge state={services.some((s) => s.ready_replicas > 0) ? "running" : "idle"} />;
}

function projectsOf(status: Schema<"Status">): readonly (readonly [string, Members])[] {
  const projects = new Map<string, Members>();
  const of = (name: string): Members => {
    const members = projects.get(name) ?? { services: [], jobs: [] };
    projects.set(name, members);
    return members;
  };
  for (const service of status.services) of(service.project).services.push(service);
  for (const job of status.jobs) of(job.project).jobs.push(job);
  return [...projects].sort(([a, ofA], [b, ofB]) => Math.sign(troubled(ofB)) - Math.sign(troubled(ofA)) || byName(a, b));
}

function ProjectCard({ name, members }: { readonly name: string; readonly members: Members }): VNode {
  const { services, jobs } = members;
  const url = services.flatMap((s) => s.urls).sort((a, b) => a.length - b.length)[0];
  const memory = services.reduce((sum, s) => sum + s.memory, 0);
  return (
    <section class="card card-body project">
      <div class="project-head"><h2><a class="name" href={address("project", name)}>{name}</a></h2><ProjectBadge members={members} /></div>
      {url && <div><SiteLink url={url} /></div>}
      <div class="row">
        {services.toSorted((a, b) => trouble(b) - trouble(a) || byName(a.name, b.name)).slice(0, NAMED_MAX).map((s) => (
          <a key={s.name} class="chip" href={address("service", name, s.name)} title={s.status}>
            <span class={`dot ${s.replicas ? toneOf(s.status) : "neutral"}`} /><span class="clipped">{s.name}</span><span class="unseen">, {s.status}</span>
          </a>
        ))}
        {services.length > NAMED_MAX && <span class="second dim">and {services.length - NAMED_MAX} more</span>}
      </div>
      <div class="second dim">{[count(services.length, "service"), jobs.length && count(jobs.length, "job"), memory && size(memory)].filter(Boolean).join(" · ")}</div>
    </section>
  );
}

export function Projects(): VNode {
  const status = useLive("/status", {});
  const [filter, setFilter] = useState("");
  const all = status.data ? projectsOf(status.data) : [];
  const shown = all.filter(([name, { services }]) => matches(filter, name, ...services.map((s) => s.name)));
  return (
    <>
      <PageHeader title="Projects">{all.length > 0 && <NewApplication />}</PageHeader>
      <Loaded of={status}>
        {() => (all.length ? (
          <>
            <div class="row"><Filter label="Filter projects" value={filter} onChange={setFilter} /></div>
            {shown.length ? <div class="grid">{shown.map(([name, members]) => <ProjectCard key={name} name={name} members={members} />)}</div> : <p class="table none">No project matches.</p>}
          </>
        ) : <Empty icon="folder" title="No projects yet" action={<NewApplication />}>A project groups an application's services, network, volumes and secrets.</Empty>)}
      </Loaded>
    </>
  );
}
