/** The first view: is anything wrong, what changed, is the data safe. */
import type { ComponentChildren, VNode } from "preact";
import { hasAllProjects, may } from "../../api/session.js";
import type { Schema } from "../../api/types.js";
import { address } from "../../ui/address.js";
import type { Tone } from "../../ui/badge.js";
import { count, size, Time } from "../../ui/format.js";
import { Icon, type IconName } from "../../ui/icon.js";
import { Card, Empty, PageHeader } from "../../ui/layout.js";
import { Words } from "../../ui/links.js";
import { Notice } from "../../ui/notice.js";
import { Loaded, ON_EVENTS, useLive, type Live } from "../../ui/use_live.js";
import { volumeAddress, volumeId } from "../data/volume.js";
import { RecentCrashes } from "../service/crashes.js";
import { Problems } from "./problems.js";
import { currentVolumes, protectionOf } from "./protection.js";
import { RecentChanges } from "./recent_changes.js";
import { NewApplication, trouble } from "./service_table.js";

/** The longer interval pays for this page's other requests. Events load it at once. */
const STATUS_MS = 12000;
const VOLUMES_SHOWN = 5;
const WORST_FIRST: readonly Tone[] = ["bad", "warning", "neutral", "good"];

type Status = Schema<"Status">;

function Figure({ icon, title, href, value, note, tone }: { readonly icon: IconName; readonly title: string; readonly href: string; readonly value: string; readonly note: string; readonly tone?: Tone | false }): VNode {
  return (
    <a class="card figure" href={href}>
      <span class="dim"><Icon name={icon} /> {title}</span>
      <strong>{value}</strong>
      <span class="second dim">{tone && <span class={`dot ${tone}`} />}{note}</span>
    </a>
  );
}

function Figures({ status, nodes }: { readonly status: Status; readonly nodes: readonly Schema<"Node">[] | undefined }): VNode {
  const { services, jobs } = status;
  const troubled = services.filter(trouble).length;
  const running = services.filter((s) => s.status === "running" && s.ready_replicas > 0).length;
  const failedJobs = jobs.filter((job) => job.error || job.status === "failed" || job.status === "timed_out").length;
  const unready = nodes?.filter((node) => node.state !== "ready").length ?? 0;
  const memory = (of: "used" | "capacity"): number => (nodes ?? []).filter((node) => node.state !== "unreachable").reduce((sum, node) => sum + node[of].memory, 0);
  return (
    <div class="figures">
      <Figure icon="box" title="Services" href={address("services")} value={services.length.toLocaleString("en")} tone={troubled ? "bad" : running > 0 && "good"} note={troubled ? `${troubled} with problems` : `${running} running`} />
      <Figure icon="clock" title="Jobs" href={address("jobs")} value={String(jobs.length)} tone={failedJobs > 0 && "bad"} note={failedJobs ? `${failedJobs} failed` : `${jobs.filter((job) => job.next).length} scheduled`} />
      <Figure icon="server" title="Nodes" href={address("nodes")} value={nodes ? String(nodes.length) : "–"} tone={nodes && (unready ? "bad" : "good")} note={!nodes ? "unknown" : unready ? `${unready} not ready` : "all ready"} />
      <Figure icon="layers" title="Memory in use" href={address("nodes")} value={nodes ? size(memory("used")) : "–"} note={nodes ? `of ${size(memory("capacity"))}` : "unknown"} />
    </div>
  );
}

function Finding({ tone, title, children }: { readonly tone: Tone; readonly title: ComponentChildren; readonly children: ComponentChildren }): VNode {
  return <li class={`line-item ${tone}`}><Icon name={tone === "good" ? "good" : tone === "neutral" ? "info" : "alert"} /><div>{title}<div class="second dim">{children}</div></div></li>;
}

function ClusterBackup({ backup }: { readonly backup: Status["backup"] }): VNode {
  const fault = backup?.error || backup?.proof_error;
  return (
    <Finding tone={fault ? "bad" : backup?.last ? "good" : "warning"} title="Cluster settings and secrets">
      {fault ? <Words text={fault} /> : backup?.last ? <>backed up <Time of={backup.last} /></> : "no backup"}
    </Finding>
  );
}

function DataSafety({ status }: { readonly status: Status }): VNode {
  const volumes = useLive("/volumes", {}, ON_EVENTS);
  const list = (copies: Schema<"Volumes">["volumes"]): VNode => {
    const all = currentVolumes(copies).filter((volume) => !volume.preview && volume.services.length + volume.jobs.length > 0).map((volume) => ({ volume, ...protectionOf(volume, status.services) })).sort((a, b) => WORST_FIRST.indexOf(a.tone) - WORST_FIRST.indexOf(b.tone));
    const exposed = all.filter(({ tone }) => tone === "bad" || tone === "warning").length;
    return (
      <ul class="items">
        <li>
          <strong>{!all.length ? "No service has a volume." : exposed ? `${exposed} of ${count(all.length, "volume")} ${exposed === 1 ? "is" : "are"} at risk.` : "Every volume has a backup or a standby copy."}</strong>
        </li>
        {all.slice(0, VOLUMES_SHOWN).map(({ volume, tone, text }) => (
          <Finding key={volumeId(volume)} tone={tone} title={<a href={volumeAddress(volume)}>{volumeId(volume)}</a>}><Words text={text} /></Finding>
        ))}
        {all.length > VOLUMES_SHOWN && <li><a href={address("volumes")}>All {all.length} volumes</a></li>}
        {hasAllProjects() && <ClusterBackup backup={status.backup} />}
      </ul>
    );
  };
  return <Card title="Data protection" flush actions={<a href={address("backups")}>Backups</a>}><Loaded of={volumes}>{(data) => list(data.volumes)}</Loaded></Card>;
}

function Health({ status }: { readonly status: Live<Status> }): VNode | null {
  if (!status.data) return null;
  const { well, summary, problems, reasons, services, jobs } = status.data;
  if (!well || problems.length || reasons.length) return <Problems status={status.data} />;
  return status.stale || !(services.length + jobs.length) ? null : <Notice tone="good" title="All systems healthy">{summary}</Notice>;
}

export function Overview(): VNode {
  const status = useLive("/status", {}, STATUS_MS);
  const nodes = useLive("/nodes", {}, ON_EVENTS);
  const isEmpty = status.data?.services.length === 0 && status.data.jobs.length === 0;
  return (
    <>
      <PageHeader title="Overview">{status.data && !isEmpty && <NewApplication />}</PageHeader>
      <Health status={status} />
      {isEmpty && (
        <Empty icon="box" title={may("deployer") ? "Deploy your first application" : "Nothing is deployed yet"} action={<NewApplication />}>
          Start from a git repository, an image, a Compose file, a template or a database. orca deploys it and keeps it running.
        </Empty>
      )}
      <Loaded of={status}>
        {(data) => (
          <>
            <Figures status={data} nodes={nodes.data?.nodes} />
            <RecentCrashes />
            <div class="columns"><RecentChanges /><DataSafety status={data} /></div>
          </>
        )}
      </Loaded>
    </>
  );
}
