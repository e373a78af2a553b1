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
      <Form key="make" submit={replaces ? "Replace the key" : "Make the recovery key"} danger={replaces} onCancel={onClose} onSubmit={async () => { setKey((await send("POST", "/backups/key", {})).key); }}>
        {replaces
          ? <p>The cluster's own backups begin anew with another key. The earlier ones leave the list; they stay in the targets, and need the earlier key.</p>
          : <p>Without a recovery key, nobody can open any backup once the masters are lost. With it, the cluster's state and keys are backed up too.</p>}
      </Form>
    );
  }
  return (
    <Form key="save" submit="Done" disabled={!saved} onSubmit={() => { onClose(); return undefined; }}>
      <Notice tone="warning" title="The recovery key is shown only once">Keep it outside of the cluster, as in a password manager. Whoever has it and a target can read all data and secrets.</Notice>
      <Command text={key} what="the recovery key" />
      <div class="row"><button type="button" onClick={() => { download(key); }}>Save as a file</button></div>
      <CheckField name="saved" label="I have saved the key" value={saved} onChange={setSaved} />
    </Form>
  );
}
