/** What a git host needs to know: the key that reads a private repository, and the webhook. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { get, send } from "../../api/client.js";
import { hasAllProjects, may } from "../../api/session.js";
import { randomHex } from "../../editor/draft.js";
import { Command } from "../../ui/code.js";
import { SelectField } from "../../ui/form.js";
import { Card } from "../../ui/layout.js";
import { ErrorNotice, Notice } from "../../ui/notice.js";

/** A first key of its own would take the cluster's away from the builds that a project has. */
async function keyFor(project: string, exists: boolean): Promise<string> {
  const usesClusterKey = exists && hasAllProjects() && !(await get("/git/projects/{name}", { name: project })).has_key;
  return (await send("POST", "/git/key", { project: usesClusterKey ? undefined : project })).public_key;
}

export function DeployKey({ project, exists }: { readonly project: string; readonly exists: boolean }): VNode {
  const [key, setKey] = useState("");
  const [error, setError] = useState<unknown>();
  const show = <button type="button" class="small" onClick={() => { setError(undefined); keyFor(project, exists).then(setKey, setError); }}>Show deploy key</button>;
  return (
    <>
      <Notice title="A private repository needs a deploy key" actions={may("admin") && !key && project && show}>
        {may("admin") ? "Add the key to the repository, under Settings → Deploy keys. Read access is enough." : "Ask an admin to run this command, then add the key to the repository under Settings → Deploy keys."}
        {key && <Command text={key} what="the deploy key" />}
        {!may("admin") && <Command text={`orcactl git key -p ${project || "PROJECT"}`} />}
      </Notice>
      <ErrorNotice error={error} />
    </>
  );
}

const HOSTS = [["github", "GitHub"], ["gitlab", "GitLab"], ["gitea", "Gitea or Forgejo"], ["generic", "Bitbucket or other"]] as const;

/** Without `name`, the webhook serves the whole project. */
export function WebhookOffer({ repo, branch, project, name }: Readonly<Record<"repo" | "branch" | "project", string>> & { readonly name?: string }): VNode {
  const [host, setHost] = useState(HOSTS.find(([one]) => repo.includes(one))?.[0] ?? (repo.includes("bitbucket") ? "generic" : "gitea"));
  const [made, setMade] = useState<{ readonly url: string; readonly secret: string }>();
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState<unknown>();
  const create = (): void => {
    const secret = randomHex(20);
    setBusy(true);
    setError(undefined);
    send("POST", "/webhooks", {}, { repo, project, secret, ...(name ? { branch, service_name: name } : { whole_project: true }) }).then(({ url }) => { setMade({ url, secret }); }, setError).finally(() => { setBusy(false); });
  };
  const command = `orcactl webhooks add --repo ${repo} ${name ? `--service ${project}/${name} --branch ${branch}` : `-p ${project}`}`;
  return (
    <Card title="Deploy on each push" description={`Pushes${branch && ` to ${branch}`} are built within ${name ? "five minutes" : "a minute"}. With a webhook, builds start immediately.`}>
      {made ? (
        <>
          <SelectField label="Git host" value={host} onChange={setHost} options={HOSTS} hint="Enter the URL and secret under Settings → Webhooks, for push events. The secret is shown only once." />
          <div class="stack tight"><strong>URL</strong><Command text={new URL(made.url + host, location.href).href} what="the URL" /></div>
          <div class="stack tight"><strong>Secret</strong><Command text={made.secret} what="the secret" /></div>
          {made.url.startsWith("/") && <Notice tone="warning">The cluster has no domain, so this URL uses the address in your browser. Your git host may not be able to reach it.</Notice>}
        </>
      ) : may("admin") ? <div class="row"><button type="button" disabled={isBusy} onClick={create}>Create a webhook</button></div>
        : <><p>Ask an admin to create the webhook with this command.</p><Command text={command} /></>}
      <ErrorNotice error={error} />
    </Card>
  );
}
