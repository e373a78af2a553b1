/** A deploy while it runs, and its result. */
import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { errorText } from "../api/client.js";
import { serviceAddress } from "../ui/address.js";
import { Badge, shownState } from "../ui/badge.js";
import { CodeBlock } from "../ui/code.js";
import { readyCount } from "../ui/format.js";
import { Icon } from "../ui/icon.js";
import { Words } from "../ui/links.js";
import { Notice } from "../ui/notice.js";
import type { Build, Ended, Progress, Rollout } from "./rollout.js";

/** Stays at its end, unless the reader has scrolled up. */
function BuildLog({ id, build }: { readonly id: string; readonly build: Build }): VNode {
  const box = useRef<HTMLPreElement>(null);
  const isAtEnd = useRef(true);
  useLayoutEffect(() => {
    if (isAtEnd.current) box.current?.scrollTo(0, box.current.scrollHeight);
  }, [build.log]);
  return (
    <div class="code build-log">
      <div class="code-head"><span>Build of {id}</span><Badge state={build.state} /></div>
      <pre ref={box} tabIndex={0} onScroll={({ currentTarget: at }) => { isAtEnd.current = at.scrollHeight - at.scrollTop - at.clientHeight < 20; }}>
        <code>{build.log || (build.state === "building" ? "Waiting for output…" : !build.error && "No output.")}{build.error && <span class="bad-text">{build.error}</span>}</code>
      </pre>
    </div>
  );
}

function Service({ id, progress, ended }: { readonly id: string; readonly progress: Progress | undefined; readonly ended: Ended | undefined }): VNode {
  const reason = ended ? (ended.ok ? "" : ended.reason) : progress?.last_error;
  const phase = /^\d+ of \d+ available/.test(progress?.phase ?? "") ? "" : progress?.phase; /* the line already has a count */
  return (
    <li class="stack tight">
      <div class="row">
        <Badge state={shownState(ended?.state ?? progress?.state ?? "", reason ?? "")} tone={ended ? (ended.ok ? undefined : "bad") : progress?.state === "pending" ? "busy" : undefined} />
        <a class="name" href={serviceAddress(id)}>{id}</a>
        {progress && (!ended || ended.ok) && <span class="dim">{readyCount(progress.ready, progress.replicas)}{!ended && phase && phase !== reason && `, ${phase}`}</span>}
      </div>
      {reason && <p class={ended ? "bad-text" : "dim"}><Words text={reason} /></p>}
      {ended && ended.output.length > 0 && <CodeBlock title="Recent output" text={ended.output.join("\n")} />}
    </li>
  );
}

function Address({ address }: { readonly address: string }): VNode {
  if (!/^https?:\/\/[^*]+$/.test(address)) return <code>{address}</code>;
  return <a class="application-link" href={address} target="_blank" rel="noreferrer">{address}<Icon name="external" /></a>;
}

export function isSuccess({ result, builds }: Rollout): boolean {
  return result?.ok === true && Object.values(builds).every((build) => build.state !== "failed");
}

interface RolloutProps {
  readonly rollout: Rollout;
  readonly error: unknown;
  /** Offered after a failure. */
  readonly actions: ComponentChildren;
}

function Summary({ rollout, error, actions }: RolloutProps): VNode {
  const { result, commit, step } = rollout;
  const details = <>{commit && <p>Commit <code>{commit.slice(0, 10)}</code> in the infra repository.</p>}{result?.notes.map((note) => <p key={note}>{note}</p>)}</>;
  if (error !== undefined) return <Notice tone="bad" actions={actions} title={rollout.isStored ? "The deploy is not complete" : "Not deployed"}><p>{errorText(error)}</p>{details}</Notice>;
  if (!result) return <Notice tone="busy" title={`${step} …`}>{details}{rollout.isStored && <p>The deploy continues if you leave this page.</p>}</Notice>;
  if (!isSuccess(rollout)) return <Notice tone="bad" actions={actions} title={result.ok ? "Build failed" : "Not deployed"}>{details}</Notice>;
  const addresses = result.services.flatMap((one) => one.addresses);
  return <Notice tone="good" title="Deployed">{addresses.map((address) => <p key={address}><Address address={address} /></p>)}{details}</Notice>;
}

export function RolloutView({ rollout, error, actions }: RolloutProps): VNode {
  const { progress, builds, result } = rollout;
  const ids = [...new Set([...Object.keys(progress), ...(result?.services.map(({ service }) => service) ?? [])])];
  return (
    <div class="stack">
      <div role="status"><Summary rollout={rollout} error={error} actions={actions} /></div>
      {ids.length > 0 && <ul class="plan-changes">{ids.map((id) => <Service key={id} id={id} progress={progress[id]} ended={result?.services.find(({ service }) => service === id)} />)}</ul>}
      {Object.entries(builds).map(([id, build]) => <BuildLog key={id} id={id} build={build} />)}
    </div>
  );
}
