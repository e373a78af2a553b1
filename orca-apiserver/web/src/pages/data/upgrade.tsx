/** Starts the major version upgrade of a single PostgreSQL. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import { may } from "../../api/session.js";
import { Dialog } from "../../ui/dialog.js";
import { Form, TextField } from "../../ui/form.js";
import { showOperation } from "../cluster/operations.js";

export function UpgradeButton({ project, name }: { readonly project: string; readonly name: string }): VNode | null {
  const [isOpen, setOpen] = useState(false);
  const [major, setMajor] = useState("");
  const [image, setImage] = useState("");
  if (!may("deployer")) return null;

  const id = `${project}/${name}`;
  const close = (): void => { setOpen(false); };
  const start = async (): Promise<void> => {
    showOperation(await send("POST", "/services/{name}/database-upgrade", { name, project }, { to: Number(major), ...image ? { image } : {} }));
  };
  return (
    <>
      <button type="button" class="small" aria-label={`Upgrade ${id}`} onClick={() => { setOpen(true); }}>Upgrade</button>
      {isOpen && (
        <Dialog title={`Upgrade ${id}`} onClose={close}>
          <Form submit="Start upgrade" onSubmit={start} onCancel={close} disabled={!/^\d\d$/.test(major)}>
            <p>The database is unavailable while its data is copied to a new volume. The old volume is kept. If a file defines the service, update it afterward with <code>orcactl export {id}</code>.</p>
            <TextField label="New major version" name="major" value={major} onChange={setMajor} />
            <TextField label="Image (optional)" name="image" value={image} onChange={setImage} />
          </Form>
        </Dialog>
      )}
    </>
  );
}
