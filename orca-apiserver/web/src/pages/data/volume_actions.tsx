/** Moving a volume, failing over to its standby copy, and deleting it. */
import type { VNode } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { follow, send, urlOf } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import { ActionButton, notify } from "../../ui/action.js";
import { address, navigate } from "../../ui/address.js";
import { Dialog } from "../../ui/dialog.js";
import { Form, SelectField } from "../../ui/form.js";
import { Time } from "../../ui/format.js";
import { Notice } from "../../ui/notice.js";
import { isClusterAdmin, usersOf, volumeAddress, volumeId, volumeRoute, type Volume } from "./volume.js";

type Nodes = readonly Schema<"Node">[];

export function isAway(volume: Volume, nodes: Nodes): boolean {
  return nodes.some((node) => node.name === volume.node && node.state === "unreachable");
}

function destinations(volume: Volume, nodes: Nodes): string[] {
  return nodes.filter((node) => node.state === "ready" && node.name !== volume.node).map((node) => node.name);
}

export function MoveDialog({ volume, nodes, onClose }: { readonly volume: Volume; readonly nodes: Nodes; readonly onClose: () => void }): VNode {
  const options = destinations(volume, nodes);
  const [node, setNode] = useState(options[0] ?? "");
  const [step, setStep] = useState("");
  const client = useMemo(() => new AbortController(), []);
  useEffect(() => () => { client.abort(); }, [client]);
  const move = async (): Promise<void> => {
    const end = { moved: false, error: "The connection was closed. Check the volume's page for its current location." };
    await follow("POST", urlOf("POST", "/volumes/{name}/move", volumeRoute(volume)), { node }, (event, data) => {
      if (event === "step") setStep((data as { step: string }).step);
      else if (event === "failed") end.error = `${(data as { error: string }).error}; the copy on ${volume.node} stays in use`;
      else end.moved ||= event === "done";
    }, client.signal).finally(() => { setStep(""); });
    if (!end.moved) throw new Error(end.error);
    notify(`${volumeId(volume)} moved to ${node}. The old copy is kept on ${volume.node} for a week.`);
    onClose();
  };
  const users = usersOf(volume).join(", ");
  return (
    <Dialog title={`Move ${volumeId(volume)}`} onClose={onClose}>
      <Form submit="Move" onSubmit={move} onCancel={onClose} disabled={!node}>
        <p>The volume is copied from {volume.node}{users && <> while its services ({users}) keep running. They stop for the final sync, and their other volumes move too</>}.</p>
        <SelectField label="Destination node" name="node" value={node} onChange={setNode} options={options} />
        <div role="status" hidden={!step}><Notice tone="busy" title={`In progress: ${step}`}>Closing this dialog cancels the move, unless the services have already stopped for the final sync.</Notice></div>
      </Form>
    </Dialog>
  );
}

function Failover({ volume, kind }: { readonly volume: Volume; readonly kind: string }): VNode | null {
  const { standby } = volume;
  if (!standby?.node) return null;
  const text = (
    <div class="stack tight">
      <p>The volume's services will start on {standby.node}, using the standby copy from <Time of={standby.time} />. Data written since then will be lost{standby.with.length > 0 && `, including in ${standby.with.join(", ")}`}.</p>
      {standby.without.length > 0 && <p class="bad-text">All data in {standby.without.join(", ")} will be lost, because it has no standby copy.</p>}
    </div>
  );
  const run = async (): Promise<void> => {
    await send("POST", "/volumes/{name}/failover", volumeRoute(volume), { allow_empty: standby.without.length > 0 });
    navigate(volumeAddress(volume));
  };
  return <ActionButton role="admin" class={`${kind} danger`} run={run} question={{ title: `Fail ${volumeId(volume)} over to ${standby.node}?`, text, button: "Fail over", typedName: volumeId(volume) }}>Fail over</ActionButton>;
}

function Delete({ volume, kind }: { readonly volume: Volume; readonly kind: string }): VNode {
  const id = volumeId(volume);
  const text = <>All of the volume's data{volume.node && ` on ${volume.node}`} will be deleted, including old copies. {volume.last_backup ? <>Backups are kept; the latest is from <Time of={volume.last_backup.time} />.</> : <strong>This volume has no backup.</strong>}</>;
  const run = async (): Promise<void> => {
    await send("DELETE", "/volumes/{name}", volumeRoute(volume));
    if (location.hash === volumeAddress(volume)) navigate(address("volumes"));
  };
  return <ActionButton role="admin" class={`${kind} danger`} label={`Delete ${id}`} run={run} done={`${id} deleted.`} question={{ title: `Delete volume ${id}?`, text, button: "Delete volume", typedName: id }}>Delete</ActionButton>;
}

/** Only what the volume's state permits. The caller shows the MoveDialog, outside of its table. */
export function VolumeActions({ volume, nodes, kind = "", onMove }: { readonly volume: Volume; readonly nodes: Nodes; readonly kind?: string; readonly onMove: () => void }): VNode | null {
  if (!isClusterAdmin()) return null;
  const isGone = volume.state === "lost" || isAway(volume, nodes);
  const canMove = !isGone && volume.state === "ready" && volume.node !== "" && destinations(volume, nodes).length > 0;
  return (
    <>
      {canMove && <button type="button" class={kind} aria-label={`Move ${volumeId(volume)}`} onClick={onMove}>Move</button>}
      {isGone && <Failover volume={volume} kind={kind} />}
      {!usersOf(volume).length && <Delete volume={volume} kind={kind} />}
    </>
  );
}
