/** A database, as `orcactl db create` writes it. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { get, send } from "../../api/client.js";
import type { ServiceSpec } from "../../api/types.js";
import { partsOf } from "../../editor/plan.js";
import { parseAddress } from "../../ui/address.js";
import { Choice, SelectField, TextField } from "../../ui/form.js";
import { Notice } from "../../ui/notice.js";
import { ONCE, useLive } from "../../ui/use_live.js";
import { AttachNow, ConnectionCard, VARIABLE_PATTERN } from "../data/attach.js";
import { applicationsOf } from "../data/engines.js";
import { Flow, type Proposal } from "./flow.js";
import { draftOf } from "./from_template.js";
import { NameField, ProjectField, useNames } from "./names.js";
import { KeptVolumes } from "./new_databases.js";

const KINDS = { postgres: "PostgreSQL", mysql: "MySQL", mariadb: "MariaDB", redis: "Redis", mongodb: "MongoDB" } as const;
type Kind = keyof typeof KINDS;

const MEMBERS = [["", "One instance"], ["1", "One instance, with point-in-time recovery"], ["3", "Three instances, with automatic failover"], ["5", "Five instances, with automatic failover"]] as const;

const NONE = "/";

/** As "project/name". The list is read once, so that it stays as it is during the deploy. */
function useApplications(): readonly string[] | undefined {
  const [applications, setApplications] = useState<readonly string[]>();
  useEffect(() => {
    const project = parseAddress(location.hash).query.get("project") ?? undefined;
    get("/status", { project }).then(({ services }) => { setApplications(applicationsOf(services).map((one) => `${one.project}/${one.name}`)); }, () => { setApplications([]); });
  }, []);
  return applications;
}

/** "" if the user has to choose between projects. */
function proposedApplication(applications: readonly string[]): string {
  const { query } = parseAddress(location.hash);
  const linked = applications.find((id) => id === `${query.get("project") ?? ""}/${query.get("service") ?? ""}`);
  const projects = new Set(applications.map((id) => partsOf(id).project));
  return linked ?? (projects.size > 1 ? "" : applications[0] ?? NONE);
}

/* Checked first, so that no database is created that cannot be attached. */
async function checkVariable(application: string, variable: string, url: string): Promise<void> {
  const spec: ServiceSpec = (await get("/services/{name}", partsOf(application))).spec ?? {};
  const value = spec.env?.[variable];
  if (value && value !== url) throw new Error(`${application} already has ${variable}. Enter another variable name.`);
}

export function FromDatabase(): VNode {
  const applications = useApplications();
  const [chosenApplication, setApplication] = useState<string>();
  const [typedVariable, setVariable] = useState<string>();
  const [kind, setKind] = useState<Kind>("postgres");
  const [chosenMembers, setMembers] = useState<(typeof MEMBERS)[number][0]>("");
  const [typedArchive, setArchive] = useState("");
  const [bucket, setBucket] = useState({ region: "", ACCESS_KEY: "", SECRET_KEY: "" });
  const nodes = useLive("/cluster/info", {}, ONCE).data?.nodes ?? Infinity;
  const application = chosenApplication ?? proposedApplication(applications ?? []);
  const target = application && application !== NONE ? partsOf(application) : undefined;
  const variable = typedVariable ?? (kind === "redis" ? "REDIS_URL" : "DATABASE_URL");
  const names = useNames(kind === "redis" ? "redis" : "db", true, target?.project);
  const members = kind === "postgres" ? Number(chosenMembers) : 0;
  const archive = members ? typedArchive.trim() : "";
  const isBucket = archive.startsWith("https://");
  const tooFew = members > nodes ? `${members} instances require ${members} nodes, but the cluster has ${nodes}.` : undefined;
  const propose = async (): Promise<Proposal> => {
    if (!application) throw new Error("Choose the application that will use the database.");
    if (tooFew) throw new Error(tooFew);
    const { name, project } = names;
    const wish = { project, name, replicas: members || undefined, archive: archive || undefined, region: (isBucket && bucket.region.trim()) || undefined };
    const files = await send("POST", "/templates/databases/{name}", { name: kind }, wish);
    if (target) await checkVariable(application, variable, files.connection_url);

    const all = [...Object.keys(files.initial_secrets), ...files.kept_secrets, ...files.needed_secrets];
    const secrets = (["ACCESS_KEY", "SECRET_KEY"] as const).flatMap((key) => all.filter((one) => one.endsWith(`_S3_${key}`)).map((one) => [one, bucket[key].trim()] as const));
    return {
      draft: { ...draftOf(project, files), secrets: Object.fromEntries(secrets) },
      notice: (
        <>
          <KeptVolumes project={project} volumes={files.kept_volumes} />
          {target && <Notice>When the database is ready, {application} is redeployed with <code>{variable}</code>. Keep this page open until then.</Notice>}
        </>
      ),
      unfinished: target && `The database is starting. If you leave now, it is not attached to ${application}.`,
      next: (
        <>
          {target && <AttachNow project={project} database={name} service={target.name} variable={variable} />}
          <ConnectionCard project={project} name={name} variable={variable} url={files.connection_url} />
        </>
      ),
    };
  };
  return (
    <Flow title="New database" description="Includes a volume, a generated password and settings for consistent backups." names={{ ...names, isLoading: names.isLoading || !applications }} propose={propose}>
      <div><Choice label="Engine" value={kind} onChange={setKind} options={(Object.keys(KINDS) as Kind[]).map((one) => [one, KINDS[one]] as const)} /></div>
      <div class="fields">
        {applications && applications.length > 0 && (
          <SelectField id="application" label="Application" value={application} onChange={setApplication} hint="Only services in the same project can connect."
            options={[...(application ? [] : [["", "Choose …"] as const]), ...applications, [NONE, "None"]]} />
        )}
        {target ? <TextField id="variable" label="Variable" required pattern={VARIABLE_PATTERN} value={variable} onChange={setVariable} hint="The application gets the connection URL in this variable." />
          : <ProjectField names={names} />}
        <NameField names={names} />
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
