/** A project's connection to its repository: the latest commit, its result, and what to do about it. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import { may } from "../../api/session.js";
import type { Schema } from "../../api/types.js";
import { ActionButton } from "../../ui/action.js";
import { address } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { Dialog } from "../../ui/dialog.js";
import { Time } from "../../ui/format.js";
import { Card, Facts } from "../../ui/layout.js";
import { Words } from "../../ui/links.js";
import { Notice } from "../../ui/notice.js";
import { SetSecretLink } from "../../ui/remedy.js";
import { useLive } from "../../ui/use_live.js";
import { BuildOutput } from "../service/build_output.js";
import { EditConnection } from "./edit_connection.js";
import { WebhookOffer } from "./git_access.js";

type Link = Schema<"AppRepository">;

const PROBLEMS: Readonly<Partial<Record<Link["state"], string>>> = {
  failed: "The latest commit was not deployed", held: "The latest commit is waiting", unreachable: "The repository cannot be fetched",
  rolled_back: "The latest commit is not running", superseded: "The deploy was superseded", canary: "The latest commit is running as a canary",
};

function Problem({ link: { project, state, message, missing_secrets: missing } }: { readonly link: Link }): VNode | null {
  const title = PROBLEMS[state];
  if (!title) return null;

  if (state === "held" && missing.length) {
    const links = may("deployer") && missing.map((name) => <SetSecretLink key={name} name={name} project={project} />);
    return <Notice tone="warning" title={title} actions={links}>The deploy continues when {may("deployer") ? "you set" : "a deployer sets"} these secrets: {missing.join(", ")}.</Notice>;
  }

  const confirm = state === "held" && (
    <ActionButton role="deployer" class="small" run={() => send("POST", "/projects/{name}/repository/sync", { name: project, confirm: true })} done={`Deploying ${project}.`}
      question={{ title: "Deploy this commit anyway?", text: <Words text={message} />, button: "Deploy", danger: true }}>Deploy anyway</ActionButton>
  );
  const text = message.replace(/run `orcactl repo sync( -p [\w-]+)?`/, "select Sync").replace(/next push or `orcactl repo sync( -p [\w-]+)?`/, "next push or sync");
  return <Notice tone={state === "failed" || state === "unreachable" ? "bad" : "warning"} title={title} actions={confirm}><Words text={text} /></Notice>;
}

function Actions({ link }: { readonly link: Link }): VNode {
  const { project, state, settings } = link;
  const [isEditing, setEditing] = useState(false);
  const undoesRollback = state === "rolled_back" ? { title: `Deploy the latest commit of ${settings.branch || "the repository"}?`, text: "This ends the rollback.", button: "Sync" } : undefined;
  return (
    <>
      {may("deployer") && <button type="button" class="small" aria-label="Edit the repository settings" onClick={() => { setEditing(true); }}>Edit</button>}
      {isEditing && <EditConnection link={link} onClose={() => { setEditing(false); }} />}
      <ActionButton role="deployer" class="small" run={() => send("POST", "/projects/{name}/repository/sync", { name: project })} done={`Deploying the latest commit of ${project}.`} question={undoesRollback}>Sync</ActionButton>
      <ActionButton role="deployer" class="small" run={() => send("DELETE", "/projects/{name}/repository", { name: project })} done={`${project} is disconnected.`}
        question={{ title: `Disconnect ${project} from its repository?`, text: "Its services keep running, but pushes are no longer deployed. To change the branch, file or variables, select Edit instead.", button: "Disconnect", danger: true }}>Disconnect</ActionButton>
    </>
  );
}

function Webhook({ link: { project, settings, webhook } }: { readonly link: Link }): VNode {
  const [isOpen, setOpen] = useState(false);
  const existing = may("admin") ? <a href={address("webhooks", webhook ?? "")}>Webhook</a> : "Webhook";
  return (
    <>
      {webhook ? existing : <span class="row">Checked every minute{may("admin") && <button type="button" class="small" onClick={() => { setOpen(true); }}>Add a webhook</button>}</span>}
      {isOpen && <Dialog title={`Webhook for ${project}`} onClose={() => { setOpen(false); }}><WebhookOffer repo={settings.repo} branch={settings.branch} project={project} /></Dialog>}
    </>
  );
}

/** Nothing for a project without a repository. */
export function RepositoryCard({ project }: { readonly project: string }): VNode | null {
  const link = useLive("/repositories", {}).data?.repositories.find((one) => one.project === project);
  if (!link) return null;

  const { settings, state, commit, build } = link;
  return (
    <Card title={<span class="row">Repository<Badge state={state} tone={state === "rolled_back" ? "warning" : undefined} /></span>} actions={<Actions link={link} />}>
      <Problem link={link} />
      <Facts of={{
        URL: settings.repo, Branch: settings.branch, File: [settings.directory, settings.file].filter(Boolean).join("/"), Variables: Object.keys(settings.variables).join(", "),
        "Latest commit": commit && <><code>{commit.slice(0, 10)}</code> {link.subject}</>, "Last sync": link.updated && <Time of={link.updated} />, Pushes: <Webhook link={link} />,
      }} />
      {build && <BuildOutput key={`${build.service} ${build.number}`} project={project} name={build.service} build={build.number} />}
      {link.notes.length > 0 && <details><summary>Notes ({link.notes.length})</summary><ul>{link.notes.map((note) => <li key={note}><Words text={note} /></li>)}</ul></details>}
    </Card>
  );
}
