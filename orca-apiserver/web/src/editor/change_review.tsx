/** The last step of every form that changes services: the file and its plan, then the deploy or commit of exactly that, live. */
import type { VNode } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { isConflict } from "../api/client.js";
import { may } from "../api/session.js";
import { Words } from "../ui/links.js";
import { Notice } from "../ui/notice.js";
import { Loading } from "../ui/use_live.js";
import { writtenText, type Draft } from "./draft.js";
import { Faults } from "./faults.js";
import { isSamePlan, makePlan, type Planned, type Way } from "./plan.js";
import { Files, PlanView } from "./plan_view.js";
import { buildAgain, carryOut, NO_ROLLOUT, rebuildable, type Result, type Rollout, type Run } from "./rollout.js";
import { isSuccess, RolloutView } from "./rollout_view.js";
import { useRehearsal } from "./use_rehearsal.js";

export interface Outcome {
  readonly ok: boolean;
  /** The cluster or the repository has the change, also if it has failed. */
  readonly isStored: boolean;
  readonly isCommitted: boolean;
  /** As "project/name". */
  readonly services: readonly string[];
}

interface ChangeReviewProps extends Draft {
  /** After a deploy that has succeeded. Its result stays on the page. */
  readonly onDone?: () => void;
  /** With true when a deploy begins, and with false when it is refused and the plan is shown again. */
  readonly onBegin?: (hasBegun: boolean) => void;
  /** After any deploy. */
  readonly onEnd?: (outcome: Outcome) => void;
  /** With what a plan was refused for. */
  readonly onRefused?: (error: unknown) => void;
  /** With the message of the API, when `etag` is stale. Nothing was deployed. */
  readonly onConflict?: (message: string) => void;
  /** Adds a button, until the deploy begins. */
  readonly onCancel?: () => void;
  readonly cancelTitle?: string;
  /** The API refuses to change a service that exists, or its secrets. */
  readonly onlyNew?: boolean;
  /** For a page that shows the text itself. */
  readonly hideFiles?: boolean;
}

/** A new text is planned again, until its deploy begins. */
export function ChangeReview(props: ChangeReviewProps): VNode {
  const { project, text, format, files, secrets, initialSecrets, etag, onlyNew = false, hideFiles, onCancel, cancelTitle = "Cancel" } = props;
  const asText = JSON.stringify({ project, text, format, files, secrets, initialSecrets, etag });
  const draft = useMemo(() => JSON.parse(asText) as Draft, [asText]);
  const [answer, setAnswer] = useState<{ readonly of: Draft; readonly planned?: Planned; readonly error?: unknown; readonly hasMoved?: boolean }>();
  const [attempt, setAttempt] = useState(0);
  const [begun, setBegun] = useState<{ readonly planned: Planned; readonly rollout: Rollout }>();
  const [failure, setFailure] = useState<unknown>();
  const [end] = useState(() => new AbortController());
  const latest = useRef(props);
  latest.current = props;
  useLayoutEffect(() => () => { end.abort(); }, [end]);
  const hasBegun = useRef(false);
  /* A layout effect is cleaned up as the review closes, so a late response cannot reach the parent's callbacks. */
  useLayoutEffect(() => {
    let isCurrent = true;
    if (!hasBegun.current)
      makePlan(draft, onlyNew).then((planned) => { if (isCurrent) setAnswer({ of: draft, planned }); }, (error: unknown) => {
        if (!isCurrent) return;
        setAnswer({ of: draft, error });
        if (isConflict(error)) latest.current.onConflict?.(error.message);
        else latest.current.onRefused?.(error);
      });
    return () => { isCurrent = false; };
  }, [draft, onlyNew, attempt]);

  const { planned, error, hasMoved } = answer?.of === draft ? answer : {};
  const showFailure = (cause: unknown): void => {
    setFailure(cause);
    if (isConflict(cause)) latest.current.onConflict?.(cause.message);
  };
  const rehearsal = useRehearsal(planned, showFailure);

  /** `work` has no result if it finds that it must not begin. */
  const perform = async (shown: Planned, from: Rollout, work: (run: Run) => Promise<Result | undefined>): Promise<void> => {
    let now = from;
    const update = (change: (old: Rollout) => Partial<Rollout>): void => { setBegun({ planned: shown, rollout: (now = { ...now, ...change(now) }) }); };
    let result: Result | undefined;
    hasBegun.current = true;
    latest.current.onBegin?.(true);
    setFailure(undefined);
    update(() => ({}));
    try {
      result = await work({ planned: shown, signal: end.signal, update });
      update(() => ({ result }));
    } catch (cause) {
      if (end.signal.aborted) return;
      showFailure(cause);
    }
    if (!result && !now.isStored && !Object.keys(now.builds).length) {
      hasBegun.current = false;
      setBegun(undefined);
      latest.current.onBegin?.(false);
      return;
    }
    latest.current.onEnd?.({ ok: isSuccess(now), isStored: now.isStored ?? false, isCommitted: now.commit !== undefined, services: shown.plan.deployed });
    if (isSuccess(now)) latest.current.onDone?.();
  };
  const start = (shown: Planned, way: Way): void => {
    if (hasBegun.current) return;
    void perform(shown, NO_ROLLOUT, async (run) => {
      const current = await makePlan(shown.draft, shown.onlyNew);
      if (isSamePlan(current, shown)) return carryOut({ ...run, rehearsal: rehearsal.passed }, way);
      setAnswer({ of: shown.draft, planned: current, hasMoved: true });
      return undefined;
    });
  };

  if (begun) {
    const { planned: done, rollout } = begun;
    const again = (id: string): void => { void perform(done, { ...NO_ROLLOUT, step: "Building", isStored: true, commit: rollout.commit }, (run) => buildAgain(run, id)); };
    const hasEnded = rollout.result !== undefined || failure !== undefined;
    const actions = hasEnded && rebuildable(done, rollout).map((id, _, all) => (
      <button key={id} type="button" class="small" title="Build the latest commit" onClick={() => { again(id); }}>{all.length > 1 ? `Build ${id} again` : "Build again"}</button>
    ));
    return <RolloutView rollout={rollout} error={failure} actions={actions} />;
  }
  const hasChanges = planned !== undefined && planned.plan.changes.length > 0;
  const mayStart = hasChanges && planned.way !== "none" && may("deployer") && !rehearsal.isRunning;
  const commitTitle = rehearsal.passed ? "Commit and deploy without this rehearsal" : "Commit and deploy";
  const showsFiles = !hideFiles && !planned?.hasNoFile;
  return (
    <div class="stack review">
      <div class={showsFiles ? "columns" : "stack"}>
        {showsFiles && <Files draft={planned?.way === "change" ? { ...draft, text: writtenText(text) } : draft} />}
        <div class="stack" aria-live="polite">
          {hasMoved && <Notice tone="warning" title="The plan has changed">The cluster changed during your review, so nothing was deployed. Review the updated plan.</Notice>}
          {planned ? <PlanView plan={planned.plan} draft={draft} /> : error === undefined ? <Loading /> : <Faults error={error} draft={draft} onRetry={() => { setAnswer(undefined); setAttempt(attempt + 1); }} />}
          {planned?.reason && planned.plan.changes.length > 0 && <Notice tone={planned.way === "none" ? "warning" : "neutral"}><Words text={planned.reason} /></Notice>}
        </div>
      </div>
      {rehearsal.report}
      {failure !== undefined && <Faults error={failure} draft={draft} />}
      <div class="row form-buttons">
        {onCancel && <button type="button" onClick={onCancel}>{cancelTitle}</button>}
        {hasChanges && rehearsal.button}
        {mayStart && planned.way === "add" && <button type="button" onClick={() => { start(planned, "deploy"); }}>Deploy without a commit</button>}
        {mayStart && <button type="button" class={rehearsal.isRejected ? "danger" : "primary"} onClick={() => { start(planned, planned.way); }}>{planned.way === "deploy" ? "Deploy" : commitTitle}{rehearsal.isRejected && " anyway"}</button>}
      </div>
    </div>
  );
}
