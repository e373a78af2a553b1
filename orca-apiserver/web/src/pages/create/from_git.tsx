/** A service that the cluster builds from a repository. */
import type { VNode } from "preact";
import { useRef, useState } from "preact/hooks";
import { errorText, send } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import { TextField } from "../../ui/form.js";
import { Words } from "../../ui/links.js";
import { formError, Notice } from "../../ui/notice.js";
import { Flow, type Proposal } from "./flow.js";
import { DeployKey, WebhookOffer } from "./git_access.js";
import { DomainField, NameField, PortField, ProjectField, useNames } from "./names.js";
import { environmentOf, nameFrom, repoFrom, serviceText, sshAddressOf, type Variable } from "./proposals.js";
import { Variables } from "./variables.js";

type Outline = Schema<"RepositoryOutline">;

const USUAL_PORT = 8080;
const BUILDERS: Readonly<Record<Outline["builder"], string>> = {
  dockerfile: "Dockerfile detected.",
  generated: "No Dockerfile found. The cluster will generate one.",
  static: "No Dockerfile found. The repository will be served as a static site.",
  nixpacks: "No Dockerfile found. The build will use nixpacks, which requires the orca-nixpacks package on the build node.",
};

const PORT_SOURCES: Readonly<Partial<Record<Outline["builder"], string>>> = {
  dockerfile: "From EXPOSE in the Dockerfile.",
  generated: "From the start command.",
};

interface Look {
  readonly of: string;
  readonly outline?: Outline;
  readonly error?: unknown;
}

/* The form offers the deploy key as soon as it has an SSH URL. */
function accessError(error: unknown): string {
  return errorText(formError(error))
    .replace(/add the key from `orcactl git key`.*$/, "add the deploy key below to the repository")
    .replace(/(use the (repository's )?SSH address|run `orcactl git key` to get).*$/, "use the SSH URL and add a deploy key to the repository");
}

export function FromGit(): VNode {
  const [typedRepo, setRepo] = useState("");
  const [branch, setBranch] = useState("");
  const [folder, setFolder] = useState("");
  const [typedPort, setPort] = useState<string>();
  const [variables, setVariables] = useState<readonly Variable[]>([]);
  const [lastLook, setLook] = useState<Look>();
  const asking = useRef<{ readonly of: string; readonly answer: Promise<Outline> }>();
  const repo = repoFrom(typedRepo);
  const context = folder.trim().replace(/^\.?\/+|\/+$/g, "");
  const names = useNames(nameFrom(repo));
  const build = { repo, branch: branch.trim() || undefined, context: context || undefined };
  const question = JSON.stringify(build);
  const look = lastLook?.of === question ? lastLook : undefined;

  const ask = (): Promise<Outline> => {
    if (asking.current?.of === question) return asking.current.answer;
    const own = { of: question, answer: send("POST", "/git/outline", {}, { project: names.project, build }) };
    asking.current = own;
    setLook({ of: question });
    own.answer.then((outline) => { if (asking.current === own) setLook({ of: question, outline }); }, (error: unknown) => {
      if (asking.current !== own) return;
      asking.current = undefined;
      setLook({ of: question, error });
    });
    return own.answer;
  };
  const propose = async (): Promise<Proposal> => {
    const outline = await ask().catch(() => { throw new Error("Failed to read the repository. See the error above."); });
    const { name, project, domain } = names;
    const port = Number(typedPort ?? (outline.port || USUAL_PORT));
    const { env, secrets } = environmentOf(variables, names);
    /* A generated image gets PORT from the agent, and a Dockerfile with EXPOSE has a fixed port. */
    const withPort = outline.builder === "generated" || outline.port || !port ? env : { PORT: String(port), ...env };
    const text = serviceText({ name, port, domain, build: { ...build, branch: outline.branch }, env: withPort });
    return { draft: { project, format: "toml", text, secrets }, next: <WebhookOffer repo={repo} branch={outline.branch} project={project} name={name} /> };
  };

  const outline = look?.outline;
  const ssh = look?.error !== undefined && /SSH address|private/.test(errorText(look.error)) ? sshAddressOf(repo) : undefined;
  const portHint = !outline || typedPort !== undefined ? undefined : outline.port ? PORT_SOURCES[outline.builder]
    : outline.builder === "dockerfile" ? "The Dockerfile has no EXPOSE. Enter the port that your application listens on." : "Passed to your application as the PORT environment variable.";
  return (
    <Flow title="From a git repository" description="The cluster builds the image, now and after each push." names={names} propose={propose}>
      <div class="stack" onFocusOut={() => { if (repo && names.project && !look) ask().catch(() => undefined); }}>
        <TextField id="repo" label="Repository" required placeholder="https://github.com/acme/shop.git" value={typedRepo} onChange={setRepo}
          hint={<>For a private repository, use the SSH URL: <code>git@github.com:acme/shop.git</code></>} />
        <div class="fields">
          <TextField id="branch" label="Branch (optional)" placeholder={outline?.branch ?? "the default branch"} value={branch} onChange={setBranch} />
          <TextField id="folder" label="Directory (optional)" placeholder="the repository root" value={folder} onChange={setFolder} />
        </div>
      </div>
      <div class="stack findings" role="status">
        {!look && <Notice title="Enter a repository URL">orca detects the default branch, build method and port.</Notice>}
        {look && !outline && look.error === undefined && <Notice tone="busy" title="Reading the repository …">orca detects the default branch, build method and port.</Notice>}
        {outline && <Notice tone="good" title={BUILDERS[outline.builder]}>{outline.branch} is at <code>{outline.commit.slice(0, 10)}</code> {outline.subject}</Notice>}
        {outline?.problem && <Notice tone="bad"><Words text={outline.problem} /></Notice>}
        {look?.error !== undefined && (
          <Notice tone="bad" actions={ssh ? <button type="button" class="small" onClick={() => { setRepo(ssh); }}>Use SSH URL</button>
            : <button type="button" class="small" onClick={() => { ask().catch(() => undefined); }}>Retry</button>}>
            <Words text={accessError(look.error)} />
          </Notice>
        )}
      </div>
      {/^(ssh:\/\/|[\w.-]+@)/.test(repo) && !outline && <DeployKey key={names.project} project={names.project} exists={names.projects.includes(names.project)} />}
      <div class="fields">
        <NameField names={names} />
        <ProjectField names={names} />
        <DomainField names={names} />
        <PortField value={typedPort ?? String(outline?.port || USUAL_PORT)} onChange={setPort} hint={portHint} required={Boolean(names.domain)} />
      </div>
      <Variables value={variables} onChange={setVariables} hint="Secrets are stored encrypted and are not written to the file." />
    </Flow>
  );
}
