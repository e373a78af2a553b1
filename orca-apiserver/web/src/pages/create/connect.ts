/** Creates an application's databases, connects its repository, and follows the first deploy. */
import { ApiError, get, send } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import type { Planned } from "../../editor/plan.js";
import { carryOut, followBuild, followDeploy, persist, type Result, type Run } from "../../editor/rollout.js";
import { formMessages, type Contents, type Settings } from "./connection.js";
import type { Follower } from "./use_deploy.js";

type Link = Schema<"AppRepository">;

export const AWAITS_SECRETS = "Waiting for secrets";
const STEPS: Readonly<Partial<Record<Link["state"], string>>> = { pending: "Reading the repository", building: "Building", deploying: "Deploying" };

export function inspect(project: string, settings: Settings, onlyNew?: boolean): Promise<Contents> {
  return send("POST", "/projects/{name}/repository/inspect", { name: project, only_new: onlyNew }, settings);
}

/** Throws what is wrong with the settings or the files, in the terms of the form. */
export async function checkedContents(project: string, settings: Settings, onlyNew?: boolean): Promise<Contents> {
  const found = await inspect(project, settings, onlyNew).catch((error: unknown) => {
    if (!(error instanceof ApiError)) throw error;
    const message = error.message.replace("or disconnect it first", "or select Edit on the project's page");
    throw new ApiError(error.status, formMessages([message]).join(), error.details.map((one) => ({ ...one, message: formMessages([one.message]).join() })));
  });
  if (found.errors.length) throw new Error(formMessages(found.errors).join("; "));
  return found;
}

/** The secrets can be set in another tab, and the deploy then continues. */
function stepOf({ state, missing_secrets: missing }: Link): string | undefined {
  return state === "held" && missing.length > 0 ? AWAITS_SECRETS : STEPS[state];
}

/** The release command needs the databases, so they must be ready before the repository is connected. */
export function createDatabases(run: Follower, planned: Planned): Promise<Result> {
  const update: Run["update"] = (change) => { run.update((old) => ({ ...change(old), isStored: false, step: "Starting the databases; keep this page open" })); };
  return carryOut({ planned, signal: run.signal, update }, planned.way);
}

/** `earlier` is the deploy that the project had before this sync was requested. */
async function followSync(run: Follower, project: string, earlier: string | null): Promise<Result> {
  const shownBuilds = new Set<string>();
  const link = await persist(run, async () => {
    const now = await get("/projects/{name}/repository", { name: project }, run.signal);
    const step = stepOf(now);
    if (step) run.update(() => ({ step }));

    if (now.build && now.state !== "pending" && !shownBuilds.has(JSON.stringify(now.build))) {
      shownBuilds.add(JSON.stringify(now.build));
      await followBuild(run, `${project}/${now.build.service}`, now.build.number);
    }
    if (now.state === "deploying" && now.deploy && now.deploy !== earlier) await followDeploy(run, now.deploy);
    return step ? undefined : now;
  });

  const ok = link.state === "deployed";
  const deploy = link.deploy && (ok || link.deploy !== earlier) ? await followDeploy(run, link.deploy) : undefined;
  const isExplained = ok || deploy?.ok === false;
  return { ok, services: deploy?.services ?? [], notes: [...(isExplained ? [] : [link.message.replace(/[;:][^;:]*`orcactl repo sync( -p [\w-]+)?`( to retry)?$/, "")]), ...(deploy?.notes ?? [])] };
}

export async function connect(run: Follower, project: string, settings: Settings, query: { readonly only_new: boolean; readonly confirm?: string }): Promise<Result> {
  run.update(() => ({ step: "Connecting the repository" }));
  const link = await send("PUT", "/projects/{name}/repository", { name: project, ...query }, settings);
  run.update(() => ({ isStored: true }));
  return followSync(run, project, link.deploy);
}
