/** The deploys of a service: commit, build log, difference, failed requests, why one failed, and the way back. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { Badge, toneOf } from "../../ui/badge.js";
import { CodeBlock, Diff } from "../../ui/code.js";
import { between, count, Time } from "../../ui/format.js";
import { Icon } from "../../ui/icon.js";
import { Card, Facts } from "../../ui/layout.js";
import { Words } from "../../ui/links.js";
import { ErrorNotice, Notice } from "../../ui/notice.js";
import { Loaded, ON_EVENTS, useLive } from "../../ui/use_live.js";
import { Commit, shortImage } from "../../ui/version.js";
import { Checkpoints } from "../data/checkpoints.js";
import { BuildOutput } from "./build_output.js";
import { commitOf, deploymentsOf, stateOf, titleOf, type Deployment } from "./deployment_list.js";
import { RollBack } from "./roll_back.js";
import { plain } from "./stream.js";
import type { TabProps } from "./tab.js";

const DEPLOYS_MAX = 50;
const ENDS_MAX = 4;

type RowProps = TabProps & { readonly deployment: Deployment };

function requestsOf({ part, revision }: Deployment): { readonly requests: number; readonly failed: number } {
  return part ? { requests: part.requests, failed: part.failed_requests } : (revision?.rollout ?? { requests: 0, failed: 0 });
}

/** The reason, and what the events of that time say about the instances of the failed revision. */
function Failure({ at, deployment: { deploy, part, build }, reason }: RowProps & { readonly reason: string }): VNode {
  const events = useLive("/events", deploy?.started ? { project: at.project, service: at.name, since: deploy.started, limit: 200 } : null, ON_EVENTS).data?.events ?? [];
  const during = events.filter(({ time }) => !deploy?.ended || (time ?? "") <= deploy.ended);
  const started = new Set(during.filter(({ kind }) => kind === "instance.started").map(({ instance }) => instance));
  const ends = during.filter((e) => e.instance && (e.severity !== "info" || (e.kind === "instance.exited" && started.has(e.instance))));
  return (
    <Notice tone={part?.result === "blocked" ? "warning" : "bad"} title={part?.result === "blocked" ? "Deploy is blocked" : build?.error ? "Build failed" : "Deploy failed"}>
      <Words text={reason} />
      <ul>{[...new Set(ends.map((e) => `${e.instance}: ${e.message}`))].slice(0, ENDS_MAX).map((text) => <li key={text}>{text}</li>)}</ul>
    </Notice>
  );
}

function DeploymentDetails(props: RowProps): VNode {
  const { at, deployment } = props;
  const { deploy, part, revision, build } = deployment;
  const isNew = revision !== undefined && part?.action !== "scale" && part?.action !== "start";
  const history = useLive("/services/{name}/history", isNew ? { ...at, revision: revision.number } : null, ON_EVENTS);
  const commit = commitOf(deployment);
  const details = history.data?.revision;
  const { requests, failed } = requestsOf(deployment);
  const reason = ["bad", "warning"].includes(toneOf(stateOf(deployment))) && (part?.reason || deploy?.reason || build?.error);
  return (
    <div class="stack deployment-details">
      {reason && <Failure {...props} reason={reason} />}
      {part?.notes.map((note) => <Notice key={note}><Words text={note} /></Notice>)}
      {details && details.output.length > 0 && <CodeBlock title="Recent output" text={plain(details.output.join("\n"))} />}
      {!details && <ErrorNotice error={history.error} />}
      {details?.diff && <div class="stack tight"><h2>Changes from revision {details.compared_with}</h2><Diff text={details.diff.replace(/^--- .*\n\+\+\+ .*\n/, "")} /></div>}
      {build && <div class="stack tight"><h2>Logs for build {build.number}</h2><BuildOutput {...at} build={build.number} /></div>}
      <Facts of={{
        Commit: commit && <Commit commit={commit} subject={revision?.subject || build?.subject || deploy?.subject} />,
        Image: revision?.image && !revision.commit && <span title={revision.image}>{shortImage(revision.image)}</span>,
        Duration: deploy ? between(deploy.started, deploy.ended) : build && between(build.started, build.ended),
        "Requests during rollout": (part ?? revision?.rollout) && (requests ? `${requests.toLocaleString("en")}, of which ${failed.toLocaleString("en")} failed` : "none"),
        Deploy: deploy && <code>{deploy.id}</code>,
        Checkpoint: part?.checkpoint && <code>{part.checkpoint}</code>,
      }} />
    </div>
  );
}

function Row(props: RowProps & { readonly isFirstOfRevision: boolean; readonly startsOpen: boolean }): VNode {
  const { deployment, isFirstOfRevision, startsOpen } = props;
  const { part, revision, build, time, by } = deployment;
  const [toggled, setToggled] = useState<boolean>();
  const [openedOnce] = useState(startsOpen);
  const isOpen = toggled ?? (openedOnce || startsOpen);
  const state = stateOf(deployment);
  const number = revision?.number ?? part?.revision;
  const commit = commitOf(deployment);
  const { failed } = requestsOf(deployment);
  return (
    <li>
      <div class="deployment">
        <button type="button" class="deployment-title" aria-expanded={isOpen} onClick={() => { setToggled(!isOpen); }}>
          <Icon name="chevron" />
          <span>
            <strong>{titleOf(deployment)}</strong>
            <span class="second dim">
              {number ? `Revision ${number}` : `Build ${build?.number ?? ""}`}{commit && <> · <code>{commit.slice(0, 7)}</code></>} · <Time of={time} /> · {by}
              {failed > 0 && <> · <span class="bad-text">{count(failed, "failed request")}</span></>}
            </span>
          </span>
        </button>
        <div class="row">
          {isFirstOfRevision && revision?.state === "running" && <span class="tag">running now</span>}
          {isFirstOfRevision && revision && revision.image !== "" && !revision.current && toneOf(state) !== "bad" && <RollBack {...props} to={revision.number} />}
          <Badge state={state} />
        </div>
      </div>
      {isOpen && <DeploymentDetails {...props} />}
    </li>
  );
}

export function DeploymentsTab(props: TabProps): VNode {
  const { id, at, spec, detail } = props;
  const deploys = useLive("/deploys", { project: at.project, service: at.name, limit: DEPLOYS_MAX });
  const builds = useLive("/services/{name}/builds", at, spec.build ? undefined : ON_EVENTS);
  const rows = (list: readonly Deployment[]): VNode => (
    <ul class="items">
      {list.map((one, i) => (
        <Row key={one.key} {...props} deployment={one} startsOpen={i === 0 && !["good", "neutral"].includes(toneOf(stateOf(one)))} isFirstOfRevision={list.find((other) => other.revision === one.revision) === one} />
      ))}
    </ul>
  );
  return (
    <>
      <Checkpoints {...props} />
      <Card flush><Loaded of={deploys}>{(one) => <Loaded of={builds}>{(other) => rows(deploymentsOf(id, one.deploys, detail.revisions, other.builds))}</Loaded>}</Loaded></Card>
    </>
  );
}
