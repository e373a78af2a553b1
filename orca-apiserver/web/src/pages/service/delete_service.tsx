/** The Delete button of a service. Its dialog names the services that the deletion affects. */
import type { VNode } from "preact";
import { get, send } from "../../api/client.js";
import { ActionButton, confirm, notify } from "../../ui/action.js";
import { address, navigate } from "../../ui/address.js";
import { Notice } from "../../ui/notice.js";
import { childrenOf, dependentsOf } from "./dependents.js";
import type { TabProps } from "./tab.js";

export function DeleteService({ id, at }: Pick<TabProps, "id" | "at">): VNode {
  const remove = async (): Promise<void> => {
    await send("DELETE", "/services/{name}", { ...at, purge: true });
    navigate(address("services"));
    notify(`${id} deleted.`);
  };

  const ask = async (): Promise<void> => {
    const question = { title: `Delete service ${id}?`, button: "Delete", danger: true };
    const status = await get("/status", { project: at.project });
    const children = childrenOf(status, at.name);
    if (children.length) {
      confirm({ ...question, disabled: true, text: `These processes inherit from ${at.name}: ${children.join(", ")}. Delete them first, or delete the whole project.` }, remove);
      return;
    }

    const users = await dependentsOf(status, at.name);
    const text = (
      <div class="stack">
        {users.length > 0 && <Notice tone="warning" title={`Used by ${users.join(", ")}`}>Connections to {at.name} will fail.</Notice>}
        <p>This deletes the service's containers and revisions, and takes its domains offline. Volumes and backups are kept. You can restore the service from the Services page for 7 days.</p>
      </div>
    );
    confirm({ ...question, text, typedName: at.name }, remove);
  };
  return <ActionButton role="deployer" class="small danger" run={ask}>Delete</ActionButton>;
}
