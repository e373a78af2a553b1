/** Adds a server as `orcactl token create --join` does: opens the API if need be, makes a token, and waits for the node. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { get, send } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import { address } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { CodeBlock, Command, Diff } from "../../ui/code.js";
import { Dialog } from "../../ui/dialog.js";
import { CheckField, Form } from "../../ui/form.js";
import { ErrorNotice, Notice } from "../../ui/notice.js";
import { Loaded, Loading, ONCE, useLive } from "../../ui/use_live.js";

type Place = Schema<"JoinAddress">;

interface Props {
  readonly place: Place;
  readonly onClose: () => void;
}

function hostOf({ address: host, port }: Place): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

function OpenApi({ place, onClose }: Props): VNode {
  const listen = JSON.stringify([...place.listen, hostOf(place)]);
  const git = useLive("/git", {}, ONCE);
  const [diff, setDiff] = useState<string>();
  const [error, setError] = useState<unknown>();
  const deploy = (dryRun: boolean, addresses: string): Promise<Schema<"Plan">> => (
    send("POST", "/deploy", dryRun ? { dry_run: true } : {}, { services: [], cluster: { api: { listen: JSON.parse(addresses) as string[], tls: true } } }));
  useEffect(() => { deploy(true, listen).then((plan) => { setDiff(plan.cluster_diff); }, setError); }, [listen]);
  return (
    <>
      <p>Other servers cannot reach the API yet. It must listen on {hostOf(place)} with TLS. Requests still require a token.</p>
      <CodeBlock title="cluster.toml" text={`[api]\nlisten = ${listen}\ntls = true\n`} />
      <ErrorNotice error={error} />
      <Loaded of={git}>{({ repo }) => (repo ? <Notice tone="busy" title={`Push this section to ${repo}`}>Setup continues automatically after the commit is deployed.</Notice> : diff === undefined ? !error && <Loading /> : (
        <Form submit="Enable remote access" onSubmit={() => deploy(false, listen)} onCancel={onClose}>
          <Diff text={diff} />
          <p class="dim">If your own <code>cluster.toml</code> has an <code>[api]</code> section, change it there too.</p>
        </Form>
      ))}</Loaded>
    </>
  );
}

/** The script is fetched over a connection that the cluster's CA has signed; the line carries that certificate. */
async function joinCommand(place: Place, master: boolean): Promise<string> {
  const installs = place.packages && !place.local;
  const ca = installs ? btoa((await get("/cluster/keys", {})).ca_pem) : "";
  const name = `join-${[...crypto.getRandomValues(new Uint8Array(4))].map((byte) => byte.toString(16).padStart(2, "0")).join("")}`;
  const { value } = await send("POST", "/tokens", {}, { name, role: "node", uses: 1, expires: "24h", masters: master });
  const word = `${value}${place.local ? "" : `.${place.ca_sha256}`}@${hostOf(place)}`;
  const words = `${word.includes("[") ? `'${word}'` : word}${master ? " --master" : ""}`;
  return installs ? `echo ${ca} | base64 -d | curl -gfsS --cacert /dev/stdin 'https://${hostOf(place)}/api/v1/cluster/install' | sudo sh -s ${words}` : `sudo orcactl join ${words}`;
}

function Join({ place, nodes, onClose }: Props & { readonly nodes: readonly Schema<"Node">[] }): VNode {
  const [master, setMaster] = useState(false);
  const [command, setCommand] = useState("");
  const [known] = useState(() => nodes.map(({ name }) => name));
  const joined = nodes.filter(({ name }) => !known.includes(name));
  if (!command) {
    return (
      <Form submit="Generate join command" onSubmit={async () => { setCommand(await joinCommand(place, master)); }} onCancel={onClose}>
        {place.local && (
          <Notice tone="warning" title={`The master's address is ${place.address}`}>
            Only nodes on the same machine can join. To allow other servers, run this on the master:<Command text="sudo orcactl node address IP" />
          </Notice>
        )}
        <p>Generate a command to run on the new server. It works once and expires after 24 hours.</p>
        <p class="dim">Open TCP {place.port} and 6881 to the masters, and UDP 6884 to 6886 between all nodes.</p>
        <CheckField name="master" label="Join as a master" hint="Masters store the cluster state. A cluster with three masters tolerates the loss of one." value={master} onChange={setMaster} />
      </Form>
    );
  }
  return (
    <>
      <p>{command.startsWith("sudo") ? "Install the orca packages on the new server, then run this command." : "Run this command on the new server to install orca and join the cluster."} It is shown only once.</p>
      <Command text={command} />
      <div class="stack" role="status">
        {joined.length ? joined.map((node) => (
          <Notice key={node.name} tone={node.state === "ready" ? "good" : "busy"} actions={<a class="button small" href={address("node", node.name)}>Open</a>}>
            <strong>{node.name}</strong> has joined from {node.address}. {node.state === "ready" ? <Badge state="ready" /> : `Not ready yet: ${node.reason}`}
          </Notice>
        )) : <Notice tone="busy">Waiting for the server to join…</Notice>}
      </div>
    </>
  );
}

export function AddServerDialog({ nodes, onClose }: { readonly nodes: readonly Schema<"Node">[]; readonly onClose: () => void }): VNode {
  const live = useLive("/cluster/join", {});
  return (
    <Dialog title="Add a server" wide onClose={onClose}>
      <Loaded of={live}>{(place) => (place.open ? <Join place={place} nodes={nodes} onClose={onClose} /> : <OpenApi place={place} onClose={onClose} />)}</Loaded>
    </Dialog>
  );
}
