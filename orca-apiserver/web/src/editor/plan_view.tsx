/** The files of a draft, and its plan. */
import type { VNode } from "preact";
import type { Schema } from "../api/types.js";
import { Badge } from "../ui/badge.js";
import { CodeBlock, Diff } from "../ui/code.js";
import { count } from "../ui/format.js";
import { Words } from "../ui/links.js";
import { Notice } from "../ui/notice.js";
import { filesOf, type Draft } from "./draft.js";

/** The scheduler's reason for a service whose first build is part of the deploy. */
const AWAITS_BUILD = "waiting for its image";

export function Files({ draft }: { readonly draft: Draft }): VNode {
  const files = Object.entries(filesOf(draft));
  const inFolders = files.filter(([path]) => path.includes("/"));
  const block = ([path, text]: readonly [string, string]): VNode => <CodeBlock key={path} title={`services/${draft.project}/${path}`} text={text} />;
  return (
    <div class="stack">
      {files.filter(([path]) => !path.includes("/")).map(block)}
      {inFolders.length > 0 && <details><summary>{count(inFolders.length, "more file")}</summary><div class="stack">{inFolders.map(block)}</div></details>}
    </div>
  );
}

/** The API leaves out what does not apply. */
function Change({ change }: { readonly change: Partial<Schema<"PlannedChange">> }): VNode {
  const { service, action, job, replicas, stop_first: stopsFirst, diff } = change;
  const isNew = action === "create";
  return (
    <li class="stack tight">
      <div class="row">
        <Badge tone={isNew ? "good" : action === "remove" ? "bad" : "busy"}>{action}</Badge>
        <strong>{service}</strong>
        <span class="dim">{job ? "job" : replicas !== undefined && count(replicas, "instance")}</span>
      </div>
      {stopsFirst && action === "update" && <p class="warning-text">Expect brief downtime: the old version stops before the new one starts.</p>}
      {diff && (isNew ? <details><summary>Full configuration</summary><Diff text={diff} /></details> : <Diff text={diff} />)}
    </li>
  );
}

/** The scheduler's steps cover the whole cluster, including services that were already waiting. */
function stepsOf({ steps, changes }: Schema<"Plan">): readonly Schema<"Step">[] {
  const isChanged = (instance: string): boolean => changes.some(({ service }) => instance === service || instance.startsWith(`${service}.`));
  return (steps ?? []).filter(({ action, instance }) => (action !== "blocked" && action !== "wait") || isChanged(instance));
}

export function PlanView({ plan, draft }: { readonly plan: Schema<"Plan">; readonly draft: Draft }): VNode {
  const all = stepsOf(plan);
  const blocked = all.filter(({ action, reason }) => action === "blocked" && reason !== AWAITS_BUILD);
  const steps = all.filter((step) => step.action !== "wait" || !blocked.some(({ instance, reason }) => instance === step.instance && reason === step.reason));
  const secrets = Object.keys({ ...draft.initialSecrets, ...draft.secrets });
  return (
    <div class="stack">
      {plan.changes.length ? <ul class="plan-changes">{plan.changes.map((change) => <Change key={change.service} change={change} />)}</ul> : <p>No changes.</p>}
      {secrets.length > 0 && <p class="dim">Stored as project secrets: {secrets.join(", ")}.</p>}
      {blocked.length > 0 && <Notice tone="warning" title="Some instances cannot start yet">{blocked.map(({ instance, reason }) => <p key={instance}>{instance}: <Words text={reason} /></p>)}</Notice>}
      {plan.warnings.length > 0 && (
        <Notice tone="warning" title={draft.format === "yaml" ? "Differences from Docker Compose" : undefined}>
          <div class="stack tight">{plan.warnings.map((warning) => <p key={warning}><Words text={warning} /></p>)}</div>
        </Notice>
      )}
      {steps.length > 0 && (
        <details>
          <summary>What will happen ({count(steps.length, "step")})</summary>
          <ol>{steps.map(({ action, instance, node, reason }, i) => <li key={i}>{action} {instance}{node && ` on ${node}`}{reason && `: ${reason}`}</li>)}</ol>
        </details>
      )}
      {plan.steps_missing && <p class="dim">{plan.steps_missing}</p>}
    </div>
  );
}
