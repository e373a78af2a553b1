/** The state of a deploy that a review runs itself. */
import { useLayoutEffect, useState } from "preact/hooks";
import { NO_ROLLOUT, type Result, type Rollout, type Run } from "../../editor/rollout.js";

export type Follower = Omit<Run, "planned">;

interface Deploying {
  /** Undefined before the start. */
  readonly rollout: Rollout | undefined;
  readonly failure: unknown;
  /** Calls `onEnd` with the last state, unless the page was left. */
  readonly start: (work: (run: Follower) => Promise<Result>, onEnd: (rollout: Rollout) => void) => void;
}

export function useDeploy(): Deploying {
  const [rollout, setRollout] = useState<Rollout>();
  const [failure, setFailure] = useState<unknown>();
  const [end] = useState(() => new AbortController());
  useLayoutEffect(() => () => { end.abort(); }, [end]);

  const start: Deploying["start"] = (work, onEnd) => {
    let now = NO_ROLLOUT;
    const update: Follower["update"] = (change) => { setRollout((now = { ...now, ...change(now) })); };
    setRollout(now);
    void work({ signal: end.signal, update }).then((result) => { update(() => ({ result })); }, setFailure).then(() => { if (!end.signal.aborted) onEnd(now); });
  };
  return { rollout, failure, start };
}
