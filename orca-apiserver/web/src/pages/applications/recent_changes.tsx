/** Deploys, and the events that tell of other changes, in one list. */
import type { ComponentChildren, VNode } from "preact";
import type { Schema } from "../../api/types.js";
import { address, serviceAddress, withQuery } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { count, Time } from "../../ui/format.js";
import { Icon, type IconName } from "../../ui/icon.js";
import { Card } from "../../ui/layout.js";
import { Words } from "../../ui/links.js";
import { Loaded, ON_EVENTS, useLive } from "../../ui/use_live.js";

const SHOWN = 7;
const NAMED_MAX = 2;
/** By the beginning of an event's kind. */
const KINDS: readonly (readonly [RegExp, IconName])[] = [
  [/^(node|master)\./, "server"], [/^(secret|token|registry|webhook)\./, "key"], [/^certificate\./, "shield"], [/^cluster\./, "file"],
  [/^build\.failed/, "alert"], [/^volume\.(moved|re|fail)/, "disk"], [/^(service\.(scaled|stopped|started|removed|paused|resumed)|job\.removed)/, "box"],
];

interface Change {
  readonly key: string;
  readonly time: string | null;
  readonly icon: IconName;
  readonly text: ComponentChildren;
  readonly by: string;
  readonly state?: string;
}

function deployState(deploy: Schema<"DeployRecord">): string {
  return deploy.result ?? (deploy.state === "running" ? "deploying" : deploy.state);
}

function ofDeploy(deploy: Schema<"DeployRecord">): Change {
  const { services, commit, subject } = deploy;
  const named = services.toSorted((a, b) => Number(b.result === "failed") - Number(a.result === "failed")).slice(0, NAMED_MAX).map(({ service, job, action }, i) => (
    <span key={service}>{i > 0 && ", "}{action === "remove" ? `${service} (removed)` : <a href={job ? address("job", ...service.split("/")) : serviceAddress(service, "deployments")}>{service}</a>}</span>
  ));
  const text = (
    <>
      {deploy.kind === "image" ? "New image" : `${deploy.kind.charAt(0).toUpperCase()}${deploy.kind.slice(1)}`} of {named.length ? named : "cluster.toml"}{services.length > NAMED_MAX && ` and ${services.length - NAMED_MAX} more`}
      {commit && <>: <code>{commit.slice(0, 7)}</code> {subject}</>}
      {deploy.failed_requests > 0 && <span class="bad-text">, {count(deploy.failed_requests, "failed request")}</span>}
    </>
  );
  return { key: deploy.id, time: deploy.started, icon: "commit", text, by: deploy.by, state: deployState(deploy) };
}

function ofEvent(event: Schema<"Event">, index: number): readonly Change[] {
  const icon = KINDS.find(([pattern]) => pattern.test(event.kind))?.[1];
  const subject = event.service ? `${event.project}/${event.service}` : event.node;
  const state = event.kind === "build.failed" ? "build_failed" : undefined;
  return icon ? [{ key: `${event.revision}.${index}`, time: event.time, icon, state, by: event.actor, text: <>{subject && `${subject}: `}<Words text={event.message || event.kind} /></> }] : [];
}

export function RecentChanges({ project }: { readonly project?: string }): VNode {
  const deploys = useLive("/deploys", { project, limit: SHOWN }, ON_EVENTS);
  const events = useLive("/events", { project, limit: 100 }, ON_EVENTS);
  const list = (records: readonly Schema<"DeployRecord">[], happened: readonly Schema<"Event">[]): VNode => {
    /* Deploys come first, so that many small events don't push them out. */
    const newestFirst = (a: Change, b: Change): number => (b.time ?? "").localeCompare(a.time ?? "");
    const others = happened.flatMap(ofEvent).sort(newestFirst).slice(0, Math.max(3, SHOWN - records.length));
    const changes = [...records.map(ofDeploy), ...others].sort(newestFirst).slice(0, SHOWN);
    if (!changes.length) return <p class="table none">Nothing has changed yet.</p>;
    return (
      <ul class="items">
        {changes.map(({ key, time, icon, text, by, state }) => (
          <li key={key} class="line-item"><Icon name={icon} /><div>{text}<div class="second dim"><Time of={time} />{by && ` · ${by}`}</div></div>{state && <Badge state={state} />}</li>
        ))}
      </ul>
    );
  };
  return (
    <Card title="Recent changes" flush actions={<a href={withQuery(address("events"), { project })}>All events</a>}>
      <Loaded of={deploys}>{(one) => <Loaded of={events}>{(other) => list(one.deploys, other.events)}</Loaded>}</Loaded>
    </Card>
  );
}
