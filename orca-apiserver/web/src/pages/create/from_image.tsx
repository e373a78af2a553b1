/** A service from an image in a registry. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { address } from "../../ui/address.js";
import { TextField } from "../../ui/form.js";
import { Flow, type Proposal } from "./flow.js";
import { DomainField, NameField, PortField, ProjectField, useNames } from "./names.js";
import { environmentOf, nameFrom, serviceText, type Variable } from "./proposals.js";
import { Variables } from "./variables.js";

export function FromImage(): VNode {
  const [image, setImage] = useState("");
  const [port, setPort] = useState("80");
  const [folder, setFolder] = useState("");
  const [variables, setVariables] = useState<readonly Variable[]>([]);
  const names = useNames(nameFrom(image.trim()));
  const propose = (): Proposal => {
    const { name, project, domain } = names;
    const { env, secrets } = environmentOf(variables, names);
    const text = serviceText({ name, image: image.trim(), port: Number(port), domain, volumes: folder.trim() && [`${name}-data:${folder.trim()}`], env });
    return { draft: { project, format: "toml", text, secrets } };
  };
  return (
    <Flow title="From an image" description="Deploy an image from a container registry." names={names} propose={propose}>
      <TextField id="image" label="Image" required placeholder="ghcr.io/acme/shop:1.4" value={image} onChange={setImage} hint={<>For a private image, an admin must add credentials under <a href={address("registries")}>Registries</a>.</>} />
      <div class="fields">
        <NameField names={names} />
        <ProjectField names={names} />
        <DomainField names={names} />
        <PortField value={port} onChange={setPort} required={Boolean(names.domain)} />
        <TextField id="folder" label="Data directory (optional)" placeholder="/data" pattern="/.*" value={folder} onChange={setFolder} hint="Stored in a persistent volume. Files written elsewhere are lost on each deploy." />
      </div>
      <Variables value={variables} onChange={setVariables} hint="Secrets are stored encrypted and are not written to the file." />
    </Flow>
  );
}
