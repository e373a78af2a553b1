/** Joins the three records of a service's past: deploys, revisions and builds. Each is kept for another time, so any of them may be missing. */
import type { Schema } from "../../api/types.js";

type Build = Schema<"Builds">["builds"][number];
type Deploy = Schema<"DeployRecord">;

export interface Deployment {
  readonly key: string;
  readonly time: string | null;
  readonly by: string;
  readonly deploy?: Deploy;
  /** What the deploy did to this service. */
  readonly part?: Deploy["services"][number];
  readonly revision?: Schema<"Revision">;
  readonly build?: Build;
  /** The revision before `revision`. */
  readonly previous?: Schema<"Revision">;
}

/** Newest first. */
export function deploymentsOf(id: string, deploys: readonly Deploy[], revisions: readonly Schema<"Revision">[], builds: readonly Build[]): readonly Deployment[] {
  const buildOf = (revision: Schema<"Revision"> | undefined): Build | undefined => builds.find(({ image }) => image && (image === revision?.image || image === revision?.resolved));
  const list: Deployment[] = deploys.map((deploy) => {
    const part = deploy.services.find(({ service }) => service === id);
    const revision = revisions.find(({ number }) => number === part?.revision);
    return { key: deploy.id, time: deploy.started, by: deploy.by, deploy, part, revision, build: buildOf(revision) };
  });
  for (const revision of revisions)
    if (!list.some((one) => one.revision === revision)) list.push({ key: `revision-${revision.number}`, time: revision.created, by: revision.created_by, revision, build: buildOf(revision) });
  for (const build of builds) if (!list.some((one) => one.build === build)) list.push({ key: `build-${build.number}`, time: build.created, by: build.by, build });
  const newestFirst = revisions.toSorted((a, b) => b.number - a.number);
  return list.map((one) => ({ ...one, previous: newestFirst.find(({ number }) => number < (one.revision?.number ?? 0)) })).sort((a, b) => (b.time ?? "").localeCompare(a.time ?? ""));
}

export function commitOf({ revision, build, deploy }: Deployment): string {
  return revision?.commit || build?.commit || (deploy?.commit ?? "");
}

/** A commit's subject is the title only of the deployment that introduced the commit. */
export function titleOf({ deploy, part, revision, previous, build }: Deployment): string {
  if (deploy && !["deploy", "image"].includes(deploy.kind)) return deploy.kind.charAt(0).toUpperCase() + deploy.kind.slice(1);
  if (!part && !revision) return build?.subject || "Build";
  if (part?.action === "scale") return "Scaled";
  if (part?.action === "start") return "Started";

  const changes = part?.changes || revision?.changes || "";
  const hasNewImage = !changes || /\bimage\b/.test(changes);
  const hasNewCommit = hasNewImage && (!revision?.commit || revision.commit !== previous?.commit);
  const subject = (hasNewCommit && (revision?.subject || build?.subject)) || deploy?.subject;
  if (subject) return subject;

  if (part?.action === "create") return "First deploy";
  if (changes === "image" && revision?.commit) return "Rebuilt";
  return changes ? `Changed ${changes}` : "Deploy";
}

export function stateOf({ deploy, part, revision, build }: Deployment): string {
  if (deploy) return part?.result ?? deploy.result ?? "deploying";
  if (revision) return revision.state === "running" || !revision.state ? "deployed" : revision.state.replaceAll(" ", "_");
  return build?.state === "running" ? "building" : (build?.state ?? "");
}
