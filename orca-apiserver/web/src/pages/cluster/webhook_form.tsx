/** Adds or edits a webhook, and shows what to enter at the git host. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import { hasAllProjects } from "../../api/session.js";
import type { Schema, Sparse } from "../../api/types.js";
import { notify } from "../../ui/action.js";
import { Command } from "../../ui/code.js";
import { Dialog } from "../../ui/dialog.js";
import { Choice, Form, SelectField, TextField, type Option } from "../../ui/form.js";
import { NameField } from "../../ui/name_field.js";
import { Notice } from "../../ui/notice.js";
import { ONCE, SLOWLY, useLive } from "../../ui/use_live.js";

export type Webhook = Schema<"Webhook">;
export type Action = "service" | "previews" | "infra";
type Source = "kept" | "made" | "typed";

const HOSTS = [["github", "GitHub"], ["gitlab", "GitLab"], ["gitea", "Gitea, Forgejo"], ["generic", "Bitbucket, CI"]] as const;

/** `url` is only a path where the cluster has no domain. */
export function HostSettings({ hook, url }: { readonly hook: Webhook; readonly url: string }): VNode {
  const [host, setHost] = useState<(typeof HOSTS)[number][0]>("github");
  return (
    <>
      <div><Choice label="Git host" value={host} onChange={setHost} options={HOSTS} /></div>
      <div class="stack tight">
        <span>Use this URL with content type <code>application/json</code> and only {hook.previews ? "pull request" : "push"} events:</span>
        <Command text={`${url.startsWith("/") ? location.origin : ""}${url}${host}`} what="the URL" />
        {url.startsWith("/") && <span class="dim">Your git host must be able to reach this URL. For a public URL, set <code>[cluster] domain</code> in cluster.toml.</span>}
      </div>
    </>
  );
}

/* The repository that the service "project/name" is built from. */
function useSource(id: string): { readonly repo: string; readonly branch: string } | undefined {
  const service = useLive("/status", {}, SLOWLY).data?.services.find(({ project, name }) => `${project}/${name}` === id);
  const detail = useLive("/services/{name}", service ? { project: service.project, name: service.inherit || service.name } : null, ONCE);
  const build = detail.data?.spec?.build;
  return build?.repo ? { repo: build.repo, branch: build.branch || "main" } : undefined;
}

interface Props {
  /** Without one, a new one is made. */
  readonly hook?: Webhook;
  readonly action?: Action;
  readonly onClose: () => void;
}

function Fields({ hook, action: first = "service", onClose, onSaved }: Props & { readonly onSaved: (answer: Schema<"OneWebhook">) => void }): VNode {
  const present: Action = !hook ? first : hook.infra ? "infra" : hook.previews ? "previews" : "service";
  const [action, setAction] = useState(present);
  const [service, setService] = useState(present === "service" ? hook?.service ?? "" : "");
  const [project, setProject] = useState(hook?.previews ?? "");
  const [typedRepo, setRepo] = useState(hook?.repo);
  const [typedBranch, setBranch] = useState(hook && (hook.branch ?? ""));
  const proposal = useSource(action === "service" && !hook ? service.trim() : "");
  const repo = typedRepo ?? proposal?.repo ?? "";
  const branch = typedBranch ?? (repo === proposal?.repo ? proposal.branch : "");
  const [source, setSource] = useState<Source>(hook ? "kept" : "made");
  const [secret, setSecret] = useState("");
  const actions: Option<Action>[] = [["service", "Deploy a service on each push"], ["previews", "Create a preview for each pull request"], ...hasAllProjects() ? [["infra", "Deploy the infra repository"] as const] : []];
  const sources: Option<Source>[] = [...hook ? [["kept", "Keep current secret"] as const] : [], ["made", "Generate a new secret"], ["typed", "Enter my own"]];
  const save = async (): Promise<void> => {
    const body: Sparse<Schema<"WebhookChange">> = {
      repo: repo.trim() || undefined, branch: branch.trim(), secret: source === "typed" ? secret : undefined, new_secret: source === "made",
      ...action === "infra" ? { infra: true } : action === "previews" ? { previews: project.trim() } : { service_name: service.trim() },
    };
    onSaved(await (hook ? send("PUT", "/webhooks/{name}", { name: hook.id }, body) : send("POST", "/webhooks", {}, body)));
  };
  return (
    <Form submit={hook ? "Save" : "Create webhook"} onSubmit={save} onCancel={onClose}>
      <SelectField label="Action" name="action" value={action} onChange={setAction} options={actions} />
      {action === "service" && <NameField of="services" label="Service" name="service" required placeholder="shop/api" value={service} onChange={setService} />}
      {action === "previews" && <NameField of="projects" label="Project" name="project" required value={project} onChange={setProject} />}
      <TextField label="Repository" name="repo" required={action !== "infra"} placeholder="acme/shop" value={repo} onChange={setRepo} hint={action === "infra" ? "Defaults to the repository in cluster.toml." : "Repository name or URL."} />
      <TextField label="Branch" name="branch" value={branch} onChange={setBranch} hint="Leave empty for all branches." />
      <SelectField label="Secret" name="source" value={source} onChange={setSource} options={sources} hint={hook && source !== "kept" && "Deliveries that use the current secret will be rejected."} />
      {source === "typed" && <TextField label="Your secret" name="secret" type="password" required minLength={16} value={secret} onChange={setSecret} hint="16 to 256 characters." />}
    </Form>
  );
}

export function WebhookDialog(props: Props): VNode {
  const [saved, setSaved] = useState<Schema<"OneWebhook">>();
  const { hook, onClose } = props;
  const onSaved = (answer: Schema<"OneWebhook">): void => {
    if (hook && !answer.secret) {
      notify(`Webhook for ${answer.webhook.repo} saved.`);
      onClose();
    } else {
      setSaved(answer);
    }
  };
  return (
    <Dialog title={saved ? "Add the webhook to your git host" : hook ? `Edit webhook for ${hook.repo}` : "Add a webhook"} onClose={onClose}>
      {saved ? (
        <Form submit="Done" onSubmit={() => { onClose(); return undefined; }}>
          <HostSettings hook={saved.webhook} url={saved.url} />
          {saved.secret && <Notice tone="warning" title="The secret is shown only once"><Command text={saved.secret} what="the secret" /></Notice>}
        </Form>
      ) : <Fields {...props} onSaved={onSaved} />}
    </Dialog>
  );
}
