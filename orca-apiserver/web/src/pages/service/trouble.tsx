/** Why a service is not as it should be, and what one can do about it. */
import type { VNode } from "preact";
import { send } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import { ActionButton } from "../../ui/action.js";
import { address, serviceAddress, withQuery } from "../../ui/address.js";
import { shownState, toneOf } from "../../ui/badge.js";
import { CodeBlock } from "../../ui/code.js";
import { Time } from "../../ui/format.js";
import { Words } from "../../ui/links.js";
import { Notice } from "../../ui/notice.js";
import { useLive } from "../../ui/use_live.js";
import { Commit } from "../../ui/version.js";
import { RollBack } from "./roll_back.js";
import { plain } from "./stream.js";
import type { TabProps } from "./tab.js";

const REASONS_MAX = 8;

export function FailedBuild({ build }: { readonly build: NonNullable<Schema<"Service">["failed_build"]> }): VNode {
  const { service, number, commit, subject, time, summary, error } = build;
  const log = <a class="button small" href={withQuery(address("builds"), { service, build: number })}>View build log</a>;
  return (
    <Notice tone="bad" title={summary.charAt(0).toUpperCase() + summary.slice(1)} actions={log}>
      <p>{commit && <><Commit commit={commit} subject={subject} /> · </>}Build {number} · <Time of={time} /></p>
      <p><Words text={error} /></p>
    </Notice>
  );
}

function endText({ exit_code: code, oom_killed: oom, by }: NonNullable<Schema<"Explanation">["instances"][number]["last_end"]>): string {
  return oom ? "was killed for using too much memory" : code === null ? `was terminated by ${by}` : `exited with code ${code}`;
}

function reasonsOf(why: Schema<"Explanation">): readonly string[] {
  const unready = why.instances.filter((i) => !i.ready);
  return [
    ...why.depends_on.filter((other) => !other.satisfied).map((other) => `Waiting for ${other.service}: ${other.reason}`),
    ...unready.flatMap((i) => (i.last_end ? [`${i.id} ${endText(i.last_end)}.`] : [])),
    ...unready.flatMap((i) => (i.node ? [] : i.verdicts.filter((v) => !v.fits).map((v) => `Cannot run on ${v.node}: ${v.reason}`))),
    ...unready.flatMap((i) => (i.reason && !i.last_end && !why.last_error.includes(i.reason) ? [`${i.id}: ${i.reason}`] : [])),
    ...(why.route ? why.instances.filter((i) => i.ready && i.receives_not).map((i) => `${i.id} is not receiving traffic: ${i.receives_not}`) : []),
  ];
}

export function Trouble(props: TabProps): VNode | null {
  const { id, at, spec, detail: { service, rollout, instances } } = props;
  const isWell = (["running", "completed"].includes(service.status) && !service.last_error && instances.every((i) => !i.reason || i.ready || i.state === "stopping")) || ["stopped", "paused", "asleep"].includes(service.status);
  const why = useLive("/services/{name}/explain", isWell ? null : at).data;
  if (isWell) return null;
  const hasFailed = rollout !== null && ["failed", "rolled_back", "rolling_back"].includes(rollout.state);
  const stable = rollout && rollout.stable_revision !== rollout.revision ? rollout.stable_revision : 0;
  const isRolling = rollout?.state === "progressing";
  const state = shownState(service.status, service.last_error);
  const title = hasFailed ? `Revision ${rollout.revision} failed to deploy`
    : service.status === "canary" ? `Revision ${rollout?.revision ?? ""} is running as a canary`
    : isRolling && service.status === "deploying" ? `Revision ${rollout.revision} is being rolled out` : `${id}: ${state.replaceAll("_", " ")}`;
  const cause = (hasFailed && rollout.reason) || service.last_error || rollout?.member_wait || rollout?.phase;
  const reasons = [...new Set(why ? reasonsOf(why) : [])].slice(0, REASONS_MAX);
  const output = why?.rollout?.output.length ? why.rollout.output : why?.instances.find((i) => !i.ready && i.last_end?.lines.length)?.last_end?.lines;
  const actions = (
    <>
      {hasFailed && <a class="button small" href={serviceAddress(id, "deployments")}>View changes</a>}
      {service.status === "canary" && <ActionButton role="deployer" class="small primary" run={() => send("POST", "/services/{name}/promote", at)} done={`Promoted the ${id} canary to its next step.`}>Promote</ActionButton>}
      {stable > 0 && (hasFailed || isRolling) && <RollBack {...props} to={stable} />}
    </>
  );
  const tone = toneOf(state);
  return (
    <Notice tone={hasFailed || tone === "bad" ? "bad" : service.last_error || tone !== "busy" ? "warning" : "busy"} title={title} actions={actions}>
      {cause && <p><Words text={cause} /></p>}
      {rollout?.state === "rolled_back" && stable > 0 && <p>orca automatically rolled back to revision {stable}. Deploy a fix{!spec.inherit && ", or select Roll back to keep that revision"}.</p>}
      {reasons.length > 0 && <ul>{reasons.map((reason) => <li key={reason}><Words text={reason} /></li>)}</ul>}
      {output && <CodeBlock title="Recent output" text={plain(output.join("\n"))} />}
    </Notice>
  );
}
