/** Carries a plan out, and follows its commit, builds and rollout. */
import { ApiError, follow, get, request, send, urlOf } from "../api/client.js";
import type { Schema, ServiceSpec } from "../api/types.js";
import { additionBody, randomHex, writtenText, type DeployBody } from "./draft.js";
import { partsOf, type Planned, type Way } from "./plan.js";
import { tar } from "./tar.js";

const POLL_MS = 1000;
const COMMIT_WAIT_MS = 180000;
const ROLLOUT_WAIT_MS = 15000;
const LOG_MAX = 200000;

/** The events "progress" and "done" of a deploy. */
export interface Progress {
  readonly service: string;
  readonly state: string;
  readonly phase: string;
  readonly ready: number;
  readonly replicas: number;
  readonly last_error: string;
}

export interface Ended {
  readonly service: string;
  readonly state: string;
  readonly reason: string;
  readonly ok: boolean;
  readonly addresses: readonly string[];
  readonly output: readonly string[];
}

export interface Result {
  readonly ok: boolean;
  readonly services: readonly Ended[];
  readonly notes: readonly string[];
}

export interface Build {
  readonly log: string;
  readonly state: string;
  readonly error: string;
}

export interface Rollout {
  /** What it waits for now. */
  readonly step: string;
  readonly commit?: string;
  /** The cluster or the repository has the change. */
  readonly isStored?: boolean;
  readonly progress: Readonly<Record<string, Progress>>;
  readonly builds: Readonly<Record<string, Build>>;
  readonly result?: Result;
}

export const NO_ROLLOUT: Rollout = { step: "Checking the plan", progress: {}, builds: {} };

export interface Run {
  readonly planned: Planned;
  /** The rehearsal that has passed. The API then deploys its images, and refuses any other change. */
  readonly rehearsal?: string;
  readonly signal: AbortSignal;
  readonly update: (change: (old: Rollout) => Partial<Rollout>) => void;
}

/** Repeats a read while the API is away, or the answer breaks off or is undefined. The cluster goes on meanwhile. */
export async function persist<T>(run: Omit<Run, "planned">, read: () => Promise<T | undefined>): Promise<T> {
  for (;;) {
    try {
      const answer = await read();
      if (answer !== undefined) return answer;
    } catch (error) {
      if (error instanceof ApiError ? error.status > 0 && error.status < 502 : !(error instanceof TypeError)) throw error;
      run.update(() => ({ step: "The API is not responding; retrying" }));
    }
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    run.signal.throwIfAborted();
  }
}

/* ---- builds ---- */

type BuildRecord = Schema<"Builds">["builds"][number];

export function followBuild(run: Omit<Run, "planned">, id: string, build: number): Promise<BuildRecord> {
  const show = (now: Build): void => { run.update((old) => ({ builds: { ...old.builds, [id]: now } })); };
  return persist(run, async () => {
    let log = "";
    let ended: BuildRecord | undefined;
    show({ log, state: "building", error: "" });
    await follow("GET", urlOf("GET", "/services/{name}/build-output", { ...partsOf(id), build, follow: true }), undefined, (name, data) => {
      if (name === "output") log = (log + (data as { text: string }).text).slice(-LOG_MAX);
      else if (name === "done") ended = data as BuildRecord;
      show({ log, state: ended?.state ?? "building", error: ended?.error ?? "" });
    }, run.signal);
    return ended;
  });
}

/** Shows the build that the deploy starts, if it starts one. */
async function watchBuild(run: Run, id: string, deploy: Schema<"DeployRecord">, isOver: () => boolean): Promise<void> {
  const build = await persist(run, async () => {
    const isLastLook = isOver();
    const [newest] = (await get("/services/{name}/builds", partsOf(id), run.signal)).builds;
    return newest && (!newest.ended || newest.ended >= (deploy.started ?? "")) ? newest.number : isLastLook ? 0 : undefined;
  });
  if (build) await followBuild(run, id, build);
}

/** Without a repository, a folder among the draft's files is built first, as by `orcactl deploy`. */
async function withBuiltImage(run: Run, spec: ServiceSpec): Promise<ServiceSpec> {
  const { project, files = {} } = run.planned.draft;
  const folder = `${spec.build?.context?.replace(`services/${project}/`, "") ?? ""}/`;
  const sources = Object.entries(files).filter(([path]) => path.startsWith(folder)).map(([path, text]) => [path.slice(folder.length), text] as const);
  if (!spec.build?.in_infra || !sources.length) return spec;
  run.update(() => ({ step: "Building the image" }));
  const head = JSON.stringify({ sources: randomHex(32), deploy: { services: [spec] } });
  const answer = await request("POST", urlOf("POST", "/builds", {}), { body: new Blob([head, "\n", tar(Object.fromEntries(sources))]), signal: run.signal });
  const built = await followBuild(run, `${project}/${spec.name ?? ""}`, ((await answer.json()) as Schema<"BuildForDeploy">).build);
  if (built.state !== "succeeded") throw new Error("The image was not built, so nothing was deployed.");
  return { ...spec, image: built.image };
}

/* ---- the ways into the cluster ---- */

/** The deploy's id; undefined if it has changed nothing. */
async function deploy(run: Run): Promise<string | undefined> {
  const { body, draft, onlyNew } = run.planned;
  const built: DeployBody = body.services ? { ...body, services: await Promise.all(body.services.map((spec) => withBuiltImage(run, spec))) } : body;
  const { deploy: id } = await send("POST", "/deploy", { edit: true, only_new: onlyNew || undefined, rehearsal: run.rehearsal }, built, draft.etag);
  run.update(() => ({ isStored: true }));
  return id;
}

/** The deploy of the commit, or of a later one that has overtaken it; null if it has changed nothing. */
function deployOfCommit(run: Run, project: string, commit: string, known: ReadonlySet<string>): Promise<string | null> {
  let end = Date.now() + COMMIT_WAIT_MS;
  return persist(run, async () => {
    const git = await get("/git/projects/{name}", { name: project }, run.signal);
    const { deploys } = await get("/deploys", { project }, run.signal);
    const own = deploys.find((one) => one.commit === commit)
      ?? deploys.find((one) => one.commit && !known.has(one.id) && one.services.some(({ service }) => run.planned.plan.deployed.includes(service)));
    if (own) return own.id;
    if (git.commit === commit && git.result === "deployed") return null;
    if (git.commit === commit && git.result !== "deploying") throw new Error(`The commit was not deployed: ${git.message || "for details, run `orcactl git status` with a token for all projects."}`);

    const { operations } = await get("/operations", { project }, run.signal);
    if (operations.some(({ rehearsal }) => rehearsal?.result === "running")) {
      run.update(() => ({ step: "Waiting for a rehearsal" }));
      end = Date.now() + COMMIT_WAIT_MS;
    }
    if (Date.now() > end) throw new Error("The commit was pushed, but its deploy has not started. Check `orcactl git status`.");
    return undefined;
  });
}

async function commit(run: Run, way: Way): Promise<string | undefined> {
  const { draft, plan } = run.planned;
  const { project, name } = partsOf(plan.deployed[0] ?? "");
  run.update(() => ({ step: "Committing" }));
  const known = new Set((await get("/deploys", { project }, run.signal)).deploys.map(({ id }) => id));
  const pushed = way === "add" ? await send("POST", "/git/projects/{name}", { name: project, edit: true }, additionBody(draft))
    : await send("POST", "/git/services/{name}", { project, name }, { toml: writtenText(draft.text), secrets: draft.secrets ?? {} }, draft.etag);
  run.update(() => ({ step: "Waiting for the commit to deploy", commit: pushed.commit, isStored: true }));
  return (await deployOfCommit(run, project, pushed.commit, known)) ?? undefined;
}

export function followDeploy(run: Omit<Run, "planned">, id: string): Promise<Result> {
  return persist(run, async () => {
    let result: Result | undefined;
    await follow("GET", urlOf("GET", "/deploys/{name}", { name: id, wait: true }), undefined, (name, data) => {
      const progress = data as Progress;
      if (name === "progress") run.update((old) => ({ step: "Deploying", progress: { ...old.progress, [progress.service]: progress } }));
      else if (name === "done") result = data as Result;
    }, run.signal);
    return result;
  });
}

function builtServices({ body, plan }: Planned): readonly string[] {
  const named = [...(body.services ?? []), ...(body.jobs ?? [])].filter((spec) => spec.build).map((spec) => `${spec.project ?? ""}/${spec.name ?? ""}`);
  return plan.changes.filter((change) => named.includes(change.service) || /^.\[(service|job)\.build\]/m.test(change.diff ?? "")).map((change) => change.service);
}

export async function carryOut(run: Run, way: Way): Promise<Result> {
  const id = await (way === "deploy" ? deploy(run) : commit(run, way));
  if (!id) return { ok: true, services: [], notes: ["The cluster is already up to date."] };
  run.update(() => ({ step: "Deploying" }));
  const record = await persist(run, () => get("/deploys/{name}", { name: id }, run.signal));
  let isOver = false;
  const [result] = await Promise.all([
    followDeploy(run, id).finally(() => { isOver = true; }),
    ...builtServices(run.planned).map((service) => watchBuild(run, service, record, () => isOver)),
  ]);
  if (way === "deploy" || !run.rehearsal) return result;
  return { ...result, notes: [...result.notes, `This deploy did not use ${run.rehearsal}, so its images may differ.`] };
}

/** The services that have not come up, and that are built from a repository. */
export function rebuildable(planned: Planned, { isStored, builds, result }: Rollout): readonly string[] {
  const hasFailed = (id: string): boolean => builds[id]?.state === "failed" || (result?.services.some(({ service, ok }) => service === id && !ok) ?? false);
  return isStored && !Object.keys(planned.draft.files ?? {}).some((path) => path.includes("/")) ? builtServices(planned).filter(hasFailed) : [];
}

/** Builds the newest commit, and follows the deploy of its image. */
export async function buildAgain(run: Run, id: string): Promise<Result> {
  const { project, name } = partsOf(id);
  const newestDeploy = async (): Promise<string | undefined> => (await get("/deploys", { project, service: name, limit: 1 }, run.signal)).deploys[0]?.id;
  const before = await newestDeploy();
  const built = await followBuild(run, id, (await send("POST", "/services/{name}/build", { project, name })).build);
  if (built.state !== "succeeded") return { ok: false, services: [], notes: [] };
  const end = Date.now() + ROLLOUT_WAIT_MS;
  const next = await persist(run, async () => {
    const newest = await newestDeploy();
    return newest !== before ? newest : Date.now() > end ? "" : undefined;
  });
  return next ? followDeploy(run, next) : { ok: false, services: [], notes: ["The build produced the same image, so nothing was deployed."] };
}
