/** Attaching a database: gives a service the variable with its connection URL. */
import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { ApiError, errorText, send } from "../../api/client.js";
import { may } from "../../api/session.js";
import type { Body } from "../../api/types.js";
import { followDeploy, NO_ROLLOUT, type Rollout } from "../../editor/rollout.js";
import { RolloutView } from "../../editor/rollout_view.js";
import { address, withQuery } from "../../ui/address.js";
import { Command } from "../../ui/code.js";
import { Dialog } from "../../ui/dialog.js";
import { CheckField, Form, SelectField, TextField } from "../../ui/form.js";
import { Card } from "../../ui/layout.js";
import { ServiceLink } from "../../ui/links.js";
import { Notice } from "../../ui/notice.js";
import { ON_EVENTS, ONCE, useLive } from "../../ui/use_live.js";
import type { TabProps } from "../service/tab.js";
import { applicationsOf, databaseOf, isDatabase } from "./engines.js";

/** For the attribute `pattern`. */
export const VARIABLE_PATTERN = "[A-Za-z_][A-Za-z0-9_]*";

interface Attached {
  readonly service: string;
  readonly variable: string;
  /** Absent if the service already had the variable. */
  readonly deploy?: string;
  readonly warnings: readonly string[];
}

function attach(project: string, database: string, body: Body<"POST", "/services/{name}/database-attach">): Promise<Attached> {
  return send("POST", "/services/{name}/database-attach", { name: database, project }, body);
}

function Redeploy({ attached: { service, variable, deploy, warnings } }: { readonly attached: Attached }): VNode {
  const [rollout, setRollout] = useState<Rollout>({ ...NO_ROLLOUT, step: `Deploying ${service} with ${variable}`, isStored: true });
  const [error, setError] = useState<unknown>();
  useEffect(() => {
    const end = new AbortController();
    const update = (change: (old: Rollout) => Partial<Rollout>): void => { setRollout((old) => ({ ...old, ...change(old) })); };
    if (deploy) followDeploy({ signal: end.signal, update }, deploy).then((result) => { update(() => ({ result })); }, setError);
    return () => { end.abort(); };
  }, [deploy]);

  if (!deploy) return <Notice tone="good">{service} already has this URL in {variable}.</Notice>;
  return (
    <>
      <RolloutView rollout={rollout} error={error} actions={null} />
      {rollout.result?.ok && <p>{service} now has <code>{variable}</code>.</p>}
      {warnings.map((text) => <Notice key={text} tone="warning">{text}</Notice>)}
    </>
  );
}

interface AttachProps {
  readonly project: string;
  /** The dialog asks for the one that is missing. */
  readonly database?: string;
  readonly service?: string;
}

function AttachDialog({ project, onClose, ...fixed }: AttachProps & { readonly onClose: () => void }): VNode {
  const [chosen, choose] = useState<string>();
  const [typedVariable, setVariable] = useState<string>();
  const [conflict, setConflict] = useState<string>();
  const [replace, setReplace] = useState(false);
  const [attached, setAttached] = useState<Attached>();

  const status = useLive("/status", { project }, ON_EVENTS).data;
  const services = status?.services ?? [];
  const options = (fixed.database ? applicationsOf(services) : services.filter(isDatabase)).map(({ name }) => name);
  const other = chosen ?? options[0] ?? "";
  const { database = other, service = other } = fixed;
  const detail = useLive("/services/{name}", database ? { name: database, project } : null, ONCE).data;
  const variable = typedVariable ?? detail?.connection?.variable ?? "DATABASE_URL";
  const choice = JSON.stringify([database, service, variable]);

  const submit = async (): Promise<void> => {
    try {
      setAttached(await attach(project, database, { service, variable, replace: replace && conflict === choice }));
    } catch (error) {
      if (!(error instanceof ApiError) || !error.message.includes("already has another value")) throw error;
      setConflict(choice);
      setReplace(false);
      throw new Error(`${error.message.replace(/: choose .*/, "")}. Enter another variable name, or replace the value.`, { cause: error });
    }
  };

  return (
    <Dialog title={fixed.database ? `Attach ${project}/${database}` : `Attach a database to ${project}/${service}`} onClose={onClose}>
      {attached ? <><Redeploy attached={attached} /><div class="row form-buttons"><button type="button" onClick={onClose}>Close</button></div></> : (
        <Form submit="Attach" disabled={!other || !detail} onSubmit={submit} onCancel={onClose}>
          {status && !other ? <Notice>The project "{project}" has no {fixed.database ? "other service" : "database"}. Only services in the same project can connect.</Notice>
            : <SelectField id="other" label={fixed.database ? "Service" : "Database"} value={other} onChange={choose} options={options} hint="The service is redeployed, together with the processes that inherit from it." />}
          <TextField id="variable" label="Variable" required pattern={VARIABLE_PATTERN} value={variable} onChange={setVariable} hint={detail?.connection && <code>{detail.connection.url}</code>} />
          {conflict === choice && <CheckField name="replace" label={`Replace the current value of ${variable}`} value={replace} onChange={setReplace} />}
        </Form>
      )}
    </Dialog>
  );
}

export function AttachButton(props: AttachProps): VNode | null {
  const [isOpen, setOpen] = useState(false);
  if (!may("deployer")) return null;
  return (
    <>
      <button type="button" class="small" aria-label={props.database ? `Attach ${props.project}/${props.database}` : "Attach a database"} onClick={() => { setOpen(true); }}>Attach</button>
      {isOpen && <AttachDialog {...props} onClose={() => { setOpen(false); }} />}
    </>
  );
}

/** The last step of a new database. It attaches the database when it is first shown. */
export function AttachNow({ project, database, service, variable }: Required<AttachProps> & { readonly variable: string }): VNode {
  const [attached, setAttached] = useState<Attached>();
  const [error, setError] = useState<unknown>();
  const isStarted = useRef(false);
  useEffect(() => {
    if (isStarted.current) return;
    isStarted.current = true;
    attach(project, database, { service, variable }).then(setAttached, setError);
  }, [project, database, service, variable]);

  return (
    <Card title={`Attach to ${project}/${service}`}>
      {attached && <Redeploy attached={attached} />}
      {error !== undefined && <Notice tone="bad" alert title="The database is not attached" actions={<AttachButton project={project} database={database} />}>{errorText(error)}</Notice>}
    </Card>
  );
}

export function ConnectionCard({ project, name, variable, url }: Readonly<Record<"project" | "name" | "variable" | "url", string>>): VNode {
  return (
    <Card title="Connection URL" description={`Only services in the project "${project}" can connect. orca fills in the password.`} actions={<AttachButton project={project} database={name} />}>
      <Command text={`${variable}=${url}`} what="the variable" />
    </Card>
  );
}

/** On a service's page: a database's connection URL, or the databases that another service uses. */
export function ServiceDatabases({ at: { project, name }, detail: { connection, service }, spec }: TabProps): VNode | null {
  const databases = useLive("/status", { project }, ON_EVENTS).data?.services.filter(isDatabase) ?? [];
  if (connection) return <ConnectionCard project={project} name={name} {...connection} />;
  if (isDatabase(service) || service.inherit) return null;

  const used = Object.entries(spec.env ?? {}).flatMap(([variable, url = ""]) => databases.filter((one) => databaseOf(variable, url, [one.name])).map((one) => ({ variable, id: `${project}/${one.name}` })));
  if (!used.length && !may("deployer")) return null;

  const actions = may("deployer") && (
    <>
      {databases.length > 0 && <AttachButton project={project} service={name} />}
      <a class="button small" href={withQuery(address("new", "database"), { project, service: name })}>New database</a>
    </>
  );
  return (
    <Card title="Databases" actions={actions}>
      {used.length ? used.map(({ variable, id }) => <div key={variable + id} class="row"><ServiceLink id={id} /><code>{variable}</code></div>) : <p class="dim">No database is attached.</p>}
    </Card>
  );
}
