/** Changes the branch, file and variables of a connected repository. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { get, send } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import { randomHex } from "../../editor/draft.js";
import { notify } from "../../ui/action.js";
import { Dialog } from "../../ui/dialog.js";
import { Form, TextField } from "../../ui/form.js";
import { Notice } from "../../ui/notice.js";
import { checkedContents } from "./connect.js";
import { ContentsSummary } from "./connect_review.js";
import { checkPortVariable, editedVariables, storedRows, type Contents, type Settings } from "./connection.js";
import type { Variable } from "./proposals.js";
import { Variables } from "./variables.js";

type Link = Schema<"AppRepository">;

interface Review {
  readonly settings: Settings;
  readonly contents: Contents;
}

function Losses({ link, review: { settings, contents } }: { readonly link: Link; readonly review: Review }): VNode {
  const services = link.services.filter((name) => !contents.services.some((one) => one.name === name));
  const variables = Object.keys(link.settings.variables).filter((name) => settings.variables?.[name] === undefined);
  return (
    <>
      {services.length > 0 && <Notice tone="warning" title="Services will be removed">The file does not declare {services.join(", ")}. Volumes are kept.</Notice>}
      {variables.length > 0 && <Notice tone="warning" title="Variables will be removed">{variables.join(", ")}</Notice>}
      {link.state === "rolled_back" && <Notice tone="warning">This ends the rollback.</Notice>}
    </>
  );
}

export function EditConnection({ link, onClose }: { readonly link: Link; readonly onClose: () => void }): VNode {
  const { project } = link;
  const [original] = useState(link.settings);
  const [fields, setFields] = useState(original);
  const [rows, setRows] = useState<readonly Variable[]>(() => storedRows(original.variables).map((row) => ({ isSecret: false, ...row })));
  const [review, setReview] = useState<Review>();
  const file = fields.file.trim();
  const isToml = file.endsWith(".toml");
  const field = (key: "branch" | "directory" | "file" | "service"): Parameters<typeof TextField>[0] => (
    { id: key, label: key, value: fields[key], onChange: (value) => { setFields({ ...fields, [key]: value }); } }
  );

  const prepare = async (): Promise<void> => {
    const settings = { ...original, branch: fields.branch.trim(), directory: fields.directory.trim(), file, service: fields.service.trim(), ...editedVariables(file, rows, randomHex(3).toUpperCase()) };
    const contents = await checkedContents(project, settings);
    if (contents.format === "procfile") checkPortVariable(rows, contents.services.find(({ name }) => name === "web")?.port);
    setReview({ settings, contents });
  };
  const save = async ({ settings, contents }: Review): Promise<void> => {
    const latest = await get("/projects/{name}/repository", { name: project });
    if (JSON.stringify(latest.settings) !== JSON.stringify(original)) throw new Error("Somebody else changed these settings. Close this dialog and edit them again.");

    await send("PUT", "/projects/{name}/repository", { name: project, confirm: contents.services.some(({ replaces }) => replaces) ? contents.commit : undefined }, settings);
    notify(`Deploying ${contents.branch} to ${project}.`);
    onClose();
  };

  return (
    <Dialog title={`Edit the repository of ${project}`} wide onClose={onClose}>
      {review ? (
        <Form key="review" submit="Deploy" cancel="Back" onSubmit={() => save(review)} onCancel={() => { setReview(undefined); }}>
          <Losses link={link} review={review} />
          <ContentsSummary project={project} {...review} />
        </Form>
      ) : (
        <Form key="settings" submit="Review" onSubmit={prepare} onCancel={onClose}>
          <TextField {...field("branch")} label="Branch" placeholder="the default branch" />
          <TextField {...field("directory")} label="Directory (optional)" placeholder="the repository root" />
          <TextField {...field("file")} label="File" hint="A Procfile, service.toml or Compose file in that directory." />
          {original.service && <TextField {...field("service")} label="Public service" hint={original.domain && `Serves ${original.domain}.`} />}
          <Variables value={rows} onChange={setRows} fixedSecrets={isToml} hint={isToml ? "Values for ${env.NAME} in the file. Set its secrets under Access." : "Secrets are stored encrypted, and cannot be read again."} />
        </Form>
      )}
    </Dialog>
  );
}
