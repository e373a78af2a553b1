/** A database, as `orcactl db create` writes it. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import { Command } from "../../ui/code.js";
import { Choice, SelectField, TextField } from "../../ui/form.js";
import { Card } from "../../ui/layout.js";
import { ONCE, useLive } from "../../ui/use_live.js";
import { Flow, type Proposal } from "./flow.js";
import { draftOf } from "./from_template.js";
import { NameField, ProjectField, useNames } from "./names.js";

const KINDS = { postgres: "PostgreSQL", mysql: "MySQL", mariadb: "MariaDB", redis: "Redis", mongodb: "MongoDB" } as const;
type Kind = keyof typeof KINDS;

const MEMBERS = [["", "One instance"], ["1", "One instance, with point-in-time recovery"], ["3", "Three instances, with automatic failover"], ["5", "Five instances, with automatic failover"]] as const;

export function FromDatabase(): VNode {
  const [kind, setKind] = useState<Kind>("postgres");
  const [chosenMembers, setMembers] = useState<(typeof MEMBERS)[number][0]>("");
  const [typedArchive, setArchive] = useState("");
  const [bucket, setBucket] = useState({ region: "", ACCESS_KEY: "", SECRET_KEY: "" });
  const nodes = useLive("/cluster/info", {}, ONCE).data?.nodes ?? Infinity;
  const names = useNames(kind === "redis" ? "redis" : "db");
  const members = kind === "postgres" ? Number(chosenMembers) : 0;
  const archive = members ? typedArchive.trim() : "";
  const isBucket = archive.startsWith("https://");
  const tooFew = members > nodes ? `${members} instances require ${members} nodes, but the cluster has ${nodes}.` : undefined;
  const propose = async (): Promise<Proposal> => {
    if (tooFew) throw new Error(tooFew);
    const { name, project } = names;
    const wish = { project, name, replicas: members || undefined, archive: archive || undefined, region: (isBucket && bucket.region.trim()) || undefined };
    const files = await send("POST", "/templates/databases/{name}", { name: kind }, wish);
    const all = [...Object.keys(files.initial_secrets), ...files.kept_secrets, ...files.needed_secrets];
    const secrets = (["ACCESS_KEY", "SECRET_KEY"] as const).flatMap((key) => all.filter((one) => one.endsWith(`_S3_${key}`)).map((one) => [one, bucket[key].trim()] as const));
    return {
      draft: { ...draftOf(project, files), secrets: Object.fromEntries(secrets) },
      next: <Card title="Connection URL" description={`Only services in the project "${project}" can connect. Add this variable to them; orca fills in the password.`}><Command text={`DATABASE_URL=${files.connection_url}`} what="the variable" /></Card>,
    };
  };
  return (
    <Flow title="New database" description="Includes a volume, a generated password and settings for consistent backups." names={names} propose={propose}>
      <div><Choice label="Engine" value={kind} onChange={setKind} options={(Object.keys(KINDS) as Kind[]).map((one) => [one, KINDS[one]] as const)} /></div>
      <div class="fields">
        <NameField names={names} />
        <ProjectField names={names} />
        {kind === "postgres" && (
          <SelectField id="members" label="Availability" value={chosenMembers} onChange={setMembers} options={MEMBERS} error={tooFew}
            hint={members > 1 ? "Each instance runs on a separate node. A replica takes over if the primary fails." : "The database is down whenever its server is down."} />
        )}
        {members > 0 && (
          <TextField id="archive" label={members > 1 ? "WAL archive (optional)" : "WAL archive"} required={members === 1} placeholder="https://s3.example.com/bucket" value={typedArchive} onChange={setArchive}
            hint="An S3 bucket or a directory shared by all nodes. Enables point-in-time recovery." />
        )}
        {isBucket && (
          <>
            <TextField id="access-key" label="Access key" required value={bucket.ACCESS_KEY} onChange={(value) => { setBucket({ ...bucket, ACCESS_KEY: value }); }} />
            <TextField id="secret-key" label="Secret key" type="password" required value={bucket.SECRET_KEY} onChange={(value) => { setBucket({ ...bucket, SECRET_KEY: value }); }} />
            <TextField id="region" label="Region (optional)" placeholder="us-east-1" value={bucket.region} onChange={(region) => { setBucket({ ...bucket, region }); }} />
          </>
        )}
      </div>
    </Flow>
  );
}
