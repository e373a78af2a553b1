/** Makes the key of the cluster's own backups, and offers to save it: it is shown only once. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import { Command } from "../../ui/code.js";
import { CheckField, Form } from "../../ui/form.js";
import { Notice } from "../../ui/notice.js";

function download(key: string): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([`${key}\n`], { type: "text/plain" }));
  link.download = "orca-recovery-key.txt";
  link.click();
  URL.revokeObjectURL(link.href);
}

export function RecoveryKey({ replaces, onClose }: { readonly replaces: boolean; readonly onClose: () => void }): VNode {
  const [key, setKey] = useState("");
  const [saved, setSaved] = useState(false);
  if (!key) {
    return (
      <Form key="make" submit={replaces ? "Replace key" : "Create recovery key"} danger={replaces} onCancel={onClose} onSubmit={async () => { setKey((await send("POST", "/backups/key", {})).key); }}>
        {replaces
          ? <p>New cluster backups will use the new key. Existing cluster backups will no longer be listed. They remain in the backup targets and require the old key.</p>
          : <p>Without a recovery key, backups cannot be decrypted if all masters are lost. Creating a key also enables backups of the cluster's state and keys.</p>}
      </Form>
    );
  }
  return (
    <Form key="save" submit="Done" disabled={!saved} onSubmit={() => { onClose(); return undefined; }}>
      <Notice tone="warning" title="The recovery key is shown only once">Store it outside the cluster, for example in a password manager. Anyone with this key and access to a backup target can read all data and secrets.</Notice>
      <Command text={key} what="the recovery key" />
      <div class="row"><button type="button" onClick={() => { download(key); }}>Download key</button></div>
      <CheckField name="saved" label="I have saved the key" value={saved} onChange={setSaved} />
    </Form>
  );
}
