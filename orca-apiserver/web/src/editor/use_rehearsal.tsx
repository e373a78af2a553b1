/** Rehearses a plan. A rehearsal counts only for the plan that started it. */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { send } from "../api/client.js";
import { ActionButton } from "../ui/action.js";
import { Notice } from "../ui/notice.js";
import { Loaded, useLive } from "../ui/use_live.js";
import type { Planned } from "./plan.js";
import { RehearsalReport } from "./rehearsal_report.js";

const FOLLOW_MS = 1000;
/** In place of an ID: the deploy starts no containers. */
const NOTHING = "none";

interface PlanRehearsal {
  /** The ID that the deploy must match. */
  readonly passed: string | undefined;
  readonly isRunning: boolean;
  /** It has ended without a pass. */
  readonly isRejected: boolean;
  readonly report: ComponentChildren;
  readonly button: ComponentChildren;
}

/** `onError` gets undefined when a rehearsal starts. */
export function useRehearsal(planned: Planned | undefined, onError: (error: unknown) => void): PlanRehearsal {
  const [started, setStarted] = useState<{ readonly of: Planned; readonly id: string }>();
  const id = started?.of === planned ? started?.id : undefined;
  const at = id && id !== NOTHING ? { name: id } : null;
  const live = useLive("/operations/{name}", at, FOLLOW_MS);
  const result = at ? live.data?.rehearsal?.result ?? "running" : undefined;

  const start = async (of: Planned): Promise<void> => {
    onError(undefined);
    setStarted({ of, id: (await send("POST", "/rehearsals", { edit: true }, of.body, of.draft.etag)).id });
  };
  const button = at && result === "running"
    ? <ActionButton role="deployer" run={() => send("POST", "/operations/{name}/cancel", at)}>Cancel rehearsal</ActionButton>
    : planned && !planned.onlyNew && <ActionButton role="deployer" run={() => start(planned).catch(onError)}>{at ? "Rehearse again" : "Rehearse"}</ActionButton>;

  const report = (
    <>
      {id === NOTHING && <Notice title="Nothing to rehearse">This change starts no containers.</Notice>}
      {at && <Loaded of={live}>{(operation) => operation.rehearsal && <RehearsalReport operation={operation} rehearsal={operation.rehearsal} />}</Loaded>}
      {result === "passed" && planned?.way !== "deploy" && (
        <Notice tone="warning" title="This rehearsal does not cover a commit">
          A commit deploys the whole branch and resolves image tags again. To deploy only rehearsed images, enable automatic rehearsals under Deploy safety in the service's settings.
        </Notice>
      )}
    </>
  );
  return { passed: result === "passed" ? id : undefined, isRunning: result === "running", isRejected: result === "failed" || result === "could_not_rehearse", report, button };
}
