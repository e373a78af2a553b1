/** What a draft would change, and the way by which it gets into the cluster. */
import { get, send } from "../api/client.js";
import type { Schema } from "../api/types.js";
import { deployBody, type DeployBody, type Draft } from "./draft.js";

/** "change" and "add" are commits to the infra repository. */
export type Way = "deploy" | "change" | "add" | "none";

export interface Planned {
  readonly draft: Draft;
  /** No service that exists may be changed. */
  readonly onlyNew: boolean;
  readonly body: DeployBody;
  readonly plan: Schema<"Plan">;
  readonly way: Way;
  /** Why it takes this way, if that needs saying. */
  readonly reason: string;
  /** The service comes from an application repository, so the draft is no file that anyone should copy. */
  readonly hasNoFile?: boolean;
}

export function partsOf(id: string): { readonly project: string; readonly name: string } {
  const [project = "", name = ""] = id.split("/");
  return { project, name };
}

type ChosenWay = Pick<Planned, "way" | "reason" | "hasNoFile">;

/** For a project that is connected to an application repository: what later pushes do with this change. */
function wayBesideRepository(plan: Schema<"Plan">, repositories: readonly Schema<"AppRepository">[]): ChosenWay | undefined {
  for (const { service } of plan.changes) {
    const { project, name } = partsOf(service);
    const owner = repositories.find((one) => one.project === project && one.services.includes(name));
    if (!owner) continue;

    const reason = `${service} is deployed from ${owner.settings.repo}. This change is not committed there. Later pushes keep it, until a commit changes the same setting.`;
    return { way: "deploy", reason, hasNoFile: true };
  }

  const connected = repositories.find(({ project }) => plan.changes.some(({ service }) => partsOf(service).project === project));
  return connected && { way: "deploy", reason: `This change is not committed to ${connected.settings.repo}. Later pushes keep it.` };
}

async function wayOf(draft: Draft, plan: Schema<"Plan">): Promise<ChosenWay> {
  const all = [...plan.deployed, ...plan.unchanged];
  const projects = [...new Set(all.map((id) => partsOf(id).project))];
  const [{ repositories }, ...answers] = await Promise.all([get("/repositories", {}), ...projects.map((name) => get("/git/projects/{name}", { name }))]);
  const [git] = answers;
  const inGit = new Set(answers.flatMap((one, i) => one.services.map((name) => `${projects[i] ?? ""}/${name}`)));
  const ofGit = plan.changes.find((change) => inGit.has(change.service));
  const connected = ofGit ? undefined : wayBesideRepository(plan, repositories);
  if (connected) return connected;

  if (!git?.has_repo) return { way: "deploy", reason: "This changes the cluster, not your files. Later deploys keep the change until a file changes the same setting. Run `orcactl export` to update the files." };
  const repo = git.repo || "the infra repository";
  if (ofGit) {
    const obstacle = git.require_signed ? "The repository requires signed commits, so make the change there."
      : ofGit.job || draft.format === "yaml" ? "Edit jobs and Compose files in the repository."
      : all.length > 1 ? "Edit this service separately, or change it in the repository." : "";
    const { project, name } = partsOf(ofGit.service);
    const isRolledBack = answers[projects.indexOf(project)]?.rolled_back.includes(name);
    const effect = isRolledBack
      ? "The service was rolled back, so the commit also reverts its newer settings in the repository. The plan does not show those."
      : "Your change will be committed to the repository.";
    return { way: obstacle ? "none" : "change", reason: `${ofGit.service} comes from ${repo}. ${obstacle || effect}` };
  }
  if (plan.unchanged.length || projects.length > 1 || plan.changes.some((change) => change.action !== "create"))
    return { way: "deploy", reason: `This will be deployed without a commit, because the affected services are not in ${repo}.` };
  if (git.require_signed) return { way: "deploy", reason: `This will be deployed without a commit, because ${repo} requires signed commits.` };
  return { way: "add", reason: `The files will be committed to ${repo}, in services/${projects[0] ?? ""}/. Secrets are not committed.` };
}

export async function makePlan(draft: Draft, onlyNew: boolean): Promise<Planned> {
  const body = deployBody(draft);
  const plan = await send("POST", "/deploy", { dry_run: true, edit: true, only_new: onlyNew || undefined }, body, draft.etag);
  return { draft, onlyNew, body, plan, ...(await wayOf(draft, plan)) };
}

/** Whether both do the same. The nodes that the scheduler would choose don't count. */
export function isSamePlan(a: Planned, b: Planned): boolean {
  return a.way === b.way && JSON.stringify(a.plan.changes) === JSON.stringify(b.plan.changes);
}
