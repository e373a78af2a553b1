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
    const end = { moved: false, error: "The connection has ended. The volume's page shows where it is now." };
    await follow("POST", urlOf("POST", "/volumes/{name}/move", volumeRoute(volume)), { node }, (event, data) => {
      if (event === "step") setStep((data as { step: string }).step);
      else if (event === "failed") end.error = `${(data as { error: string }).error}; the copy on ${volume.node} stays in use`;
      else end.moved ||= event === "done";
    }, client.signal).finally(() => { setStep(""); });
    if (!end.moved) throw new Error(end.error);
    notify(`${volumeId(volume)} is on ${node} now. The old copy stays on ${volume.node} for a week.`);
    onClose();
  };
  const users = usersOf(volume).join(", ");
  return (
    <Dialog title={`Move ${volumeId(volume)}`} onClose={onClose}>
      <Form submit="Move" onSubmit={move} onCancel={onClose} disabled={!node}>
        <p>It is copied from {volume.node}{users && <> while {users} goes on, which is then stopped for the rest. Its other volumes move along</>}.</p>
        <SelectField label="To the node" name="node" value={node} onChange={setNode} options={options} />
        <div role="status" hidden={!step}><Notice tone="busy" title={`Now: ${step}`}>Closing this cancels the move, until the services are stopped for it.</Notice></div>
      </Form>
    </Dialog>
  );
}

function Failover({ volume, kind }: { readonly volume: Volume; readonly kind: string }): VNode | null {
  const { standby } = volume;
  if (!standby?.node) return null;
  const text = (
    <div class="stack tight">
      <p>Its services start on {standby.node}, with the copy of <Time of={standby.time} />. What was written since then is given up{standby.with.length > 0 && `, also in ${standby.with.join(", ")}`}.</p>
      {standby.without.length > 0 && <p class="bad-text">All that is in {standby.without.join(", ")} is given up: there is no standby copy of that.</p>}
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
  const text = <>All its data{volume.node && ` on ${volume.node}`} is deleted, with its old copies. {volume.last_backup ? <>Its backups stay; the last one is of <Time of={volume.last_backup.time} />.</> : <strong>It has no backup.</strong>}</>;
  const run = async (): Promise<void> => {
    await send("DELETE", "/volumes/{name}", volumeRoute(volume));
    if (location.hash === volumeAddress(volume)) navigate(address("volumes"));
  };
  return <ActionButton role="admin" class={`${kind} danger`} label={`Delete ${id}`} run={run} done={`${id} is deleted.`} question={{ title: `Delete the volume ${id}?`, text, button: "Delete the volume", typedName: id }}>Delete</ActionButton>;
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
