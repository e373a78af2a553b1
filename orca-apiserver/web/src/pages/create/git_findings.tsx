/** What the Git form has found in a repository. */
import type { VNode } from "preact";
import { errorText } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import { Words } from "../../ui/links.js";
import { formError, Notice } from "../../ui/notice.js";
import { ONCE, useLive } from "../../ui/use_live.js";
import { sshAddressOf } from "./proposals.js";
import type { Asking } from "./use_answer.js";

export type Outline = Schema<"RepositoryOutline">;

const PURPOSE = "orca detects the default branch, build method, port and processes.";

function builderText({ builder, stack }: Outline): string {
  if (builder === "dockerfile") return "Dockerfile detected.";
  if (builder === "static") return "No Dockerfile found. The repository will be served as a static site.";
  if (builder === "nixpacks") return "No Dockerfile found. The build will use nixpacks.";
  return stack ? `Detected ${stack}. orca will generate a Dockerfile.` : "No Dockerfile found, and none can be generated.";
}

/* The form offers the deploy key as soon as it has an SSH URL. */
function accessError(error: unknown): string {
  return errorText(formError(error))
    .replace(/add the key from `orcactl git key`.*$/, "add the deploy key below to the repository")
    .replace(/(use the (repository's )?SSH address|run `orcactl git key` to get).*$/, "use the SSH URL and add a deploy key to the repository");
}

/* Nodes do not report whether they have nixpacks, so the failure is certain only with one node. */
function MissingNixpacks(): VNode {
  const isAlone = useLive("/cluster/info", {}, ONCE).data?.nodes === 1;
  return (
    <Notice tone="warning" title={isAlone ? "No Dockerfile found, and nixpacks is not installed." : "No Dockerfile found, and nixpacks is not installed on the master."}>
      orca generates a Dockerfile only for Node.js, Python and Go. Add a Dockerfile, or install the <code>orca-nixpacks</code> package{!isAlone && " on each build node"}.
    </Notice>
  );
}

function Found({ outline, isBuilt }: { readonly outline: Outline; readonly isBuilt: boolean }): VNode {
  const { warnings = [], problem } = outline;
  const commit = <>{outline.branch} is at <code>{outline.commit.slice(0, 10)}</code> {outline.subject}</>;
  if (!isBuilt) return <Notice tone="good" title={`Found ${outline.files.join(" and ")}.`}>{commit}</Notice>;
  if (outline.builder === "nixpacks" && !outline.has_nixpacks) return <MissingNixpacks />;

  return (
    <>
      <Notice tone={problem ? "warning" : "good"} title={builderText(outline)}>{commit}</Notice>
      {problem && <Notice tone="bad"><Words text={problem} /></Notice>}
      {warnings.map((text) => <Notice key={text} tone="warning"><Words text={text} /></Notice>)}
    </>
  );
}

interface FindingsProps {
  readonly repo: string;
  readonly reading: Asking<Outline>;
  /** The directory itself is built. False if a file declares the builds. */
  readonly isBuilt: boolean;
  readonly onRepo: (repo: string) => void;
}

export function Findings({ repo, reading: { isAsked, answer, error, start }, isBuilt, onRepo }: FindingsProps): VNode {
  if (answer) return <Found outline={answer} isBuilt={isBuilt} />;
  if (!isAsked) return <Notice title="Enter a repository URL">{PURPOSE}</Notice>;
  if (error === undefined) return <Notice tone="busy" title="Reading the repository …">{PURPOSE}</Notice>;

  const ssh = /SSH address|private/.test(errorText(error)) ? sshAddressOf(repo) : undefined;
  const action = ssh ? <button type="button" class="small" onClick={() => { onRepo(ssh); }}>Use SSH URL</button> : <button type="button" class="small" onClick={start}>Retry</button>;
  return <Notice tone="bad" actions={action}><Words text={accessError(error)} /></Notice>;
}
