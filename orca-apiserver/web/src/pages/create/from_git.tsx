/** A service that the cluster builds from a repository. */
import type { VNode } from "preact";
import { useRef, useState } from "preact/hooks";
import { errorText, send } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import { TextField } from "../../ui/form.js";
import { Notice } from "../../ui/notice.js";
import { Flow, type Proposal } from "./flow.js";
import { DeployKey, WebhookOffer } from "./git_access.js";
import { DomainField, NameField, PortField, ProjectField, useNames } from "./names.js";
import { environmentOf, nameFrom, repoFrom, serviceText, sshAddressOf, type Variable } from "./proposals.js";
import { Variables } from "./variables.js";

type Outline = Schema<"RepositoryOutline">;

const USUAL_PORT = 8080;
const BUILDERS: Readonly<Record<Outline["builder"], string>> = {
  dockerfile: "It is built from its Dockerfile.",
  static: "It has no Dockerfile, and is served as a static site.",
  nixpacks: "It has no Dockerfile, so nixpacks works out how to build it. That must be installed on the node.",
};

interface Look {
  readonly of: string;
  readonly outline?: Outline;
  readonly error?: unknown;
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
    const outline = await ask().catch(() => { throw new Error("The repository can't be read: see the message below its address."); });
    const { name, project, domain } = names;
    const port = Number(typedPort ?? (outline.port || USUAL_PORT));
    const { env, secrets } = environmentOf(variables, names);
    /* What nixpacks builds listens where PORT says. */
    const withPort = outline.builder === "dockerfile" || !port ? env : { PORT: String(port), ...env };
    const text = serviceText({ name, port, domain, build: { ...build, branch: outline.branch }, env: withPort });
    return { draft: { project, format: "toml", text, secrets }, next: <WebhookOffer repo={repo} branch={outline.branch} project={project} name={name} /> };
  };

  const outline = look?.outline;
  const ssh = look?.error !== undefined && /SSH address|private/.test(errorText(look.error)) ? sshAddressOf(repo) : undefined;
  const portHint = !outline || typedPort !== undefined ? undefined : outline.port ? "From EXPOSE in the Dockerfile."
    : outline.builder === "dockerfile" ? "The Dockerfile names none: enter the one where the program listens." : "The program gets it in the variable PORT.";
  return (
    <Flow title="From a git repository" description="The cluster builds the image, now and after each push." names={names} propose={propose}>
      <div class="stack" onFocusOut={() => { if (repo && names.project && !look) ask().catch(() => undefined); }}>
        <TextField id="repo" label="Repository" required placeholder="https://github.com/acme/shop.git" value={typedRepo} onChange={setRepo}
          hint={<>For a private one, its SSH address: <code>git@github.com:acme/shop.git</code></>} />
        <div class="fields">
          <TextField id="branch" label="Branch (optional)" placeholder={outline?.branch ?? "the default branch"} value={branch} onChange={setBranch} />
          <TextField id="folder" label="Folder (optional)" placeholder="the top of the repository" value={folder} onChange={setFolder} />
        </div>
      </div>
      <div class="stack findings" role="status">
        {!look && <Notice title="The repository is read first">That finds its default branch, how it is built, and its port.</Notice>}
        {look && !outline && look.error === undefined && <Notice tone="busy" title="Reading the repository …">That finds its default branch, how it is built, and its port.</Notice>}
        {outline && <Notice tone="good" title={BUILDERS[outline.builder]}>{outline.branch} is at <code>{outline.commit.slice(0, 10)}</code> {outline.subject}</Notice>}
        {look?.error !== undefined && (
          <Notice tone="bad" actions={ssh ? <button type="button" class="small" onClick={() => { setRepo(ssh); }}>Use its SSH address</button>
            : <button type="button" class="small" onClick={() => { ask().catch(() => undefined); }}>Try again</button>}>
            {errorText(look.error).replace(/add the key from `orcactl git key` to the repository as a deploy key$/, "add the deploy key below to the repository")}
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
      <Variables value={variables} onChange={setVariables} hint="Secrets are stored encrypted, and are not written into the file." />
    </Flow>
  );
}
