/** The environment variables of a service, and the secrets that it uses. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { get, send } from "../../api/client.js";
import { hasAllProjects, may } from "../../api/session.js";
import type { Schema, ServiceSpec } from "../../api/types.js";
import { ActionButton, notify } from "../../ui/action.js";
import { Badge } from "../../ui/badge.js";
import { Dialog } from "../../ui/dialog.js";
import { CheckField, Field, Form, TextField } from "../../ui/form.js";
import { Time } from "../../ui/format.js";
import { Icon } from "../../ui/icon.js";
import { Card, Empty } from "../../ui/layout.js";
import { ErrorNotice, Notice } from "../../ui/notice.js";
import { Table, type Column } from "../../ui/table.js";
import { ON_EVENTS, useLive } from "../../ui/use_live.js";
import { secretName } from "../create/proposals.js";
import { isClusterAdmin } from "../data/volume.js";
import { PasteVariables } from "./paste_variables.js";
import { SpecChange } from "./spec_change.js";
import type { TabProps } from "./tab.js";

const VARIABLE_NAME = /^[A-Za-z_][\w.-]*$/;

type Variable = readonly [name: string, value: string];
type DialogProps = TabProps & { readonly onClose: () => void };
type Secret = Schema<"Secret">;

function variablesOf(spec: ServiceSpec): readonly Variable[] {
  return Object.entries(spec.env ?? {}).map(([name, value]) => [name, String(value)]);
}

function withVariables(spec: ServiceSpec, variables: Iterable<Variable>, without?: string): ServiceSpec {
  return { ...spec, env: Object.fromEntries([...variablesOf(spec).filter(([name]) => name !== without), ...variables]) };
}

/** The one that a service of the project gets by this name: the project's own, or else that of all projects. */
function findSecret(secrets: readonly Secret[], project: string, name: string): Secret | undefined {
  const named = secrets.filter((one) => one.name === name && !one.cluster);
  return named.find((one) => one.project === project) ?? named.find((one) => one.project === null);
}

function ValueField({ value, onChange, hint }: { readonly value: string; readonly onChange: (value: string) => void; readonly hint?: string }): VNode {
  return (
    <Field label="Value" hint={hint}>
      {(control) => <textarea {...control} name="value" rows={value.includes("\n") ? 6 : 2} spellcheck={false} autocomplete="off" autocapitalize="off" value={value} onInput={(event) => { onChange(event.currentTarget.value); }} />}
    </Field>
  );
}

function EditVariable({ id, at, variable, onClose }: DialogProps & { readonly variable?: Variable }): VNode {
  const [name, setName] = useState(variable?.[0] ?? "");
  const [value, setValue] = useState(variable?.[1] ?? "");
  const [isSecret, setSecret] = useState(false);
  const [stored, setStored] = useState("");
  const change = async (spec: ServiceSpec): Promise<ServiceSpec> => {
    if (!VARIABLE_NAME.test(name)) throw new Error("Use letters, digits and underscores. The name must not start with a digit.");
    if (name !== variable?.[0] && variablesOf(spec).some(([other]) => other === name)) throw new Error(`${id} already has a variable named ${name}. Edit it instead.`);

    /* Others cannot list global secrets, and the plain name might override one for the whole project. */
    const secret = isClusterAdmin() ? name : secretName(`${at.name.toUpperCase()}_${name}`);
    if (isSecret) {
      /* Other services may use a secret of this name, and would get the value too. */
      const other = findSecret((await get("/secrets", {})).secrets, at.project, secret);
      if (other && stored !== secret) throw new Error(`Secret ${secret} already exists. To use it, set the value to \${secrets.${secret}} and clear "Store as a secret".`);
      await send("PUT", "/secrets/{name}", { name: secret, project: at.project }, { value });
      setStored(secret);
    }
    return withVariables(spec, [[name, isSecret ? `\${secrets.${secret}}` : value]], name === variable?.[0] ? undefined : variable?.[0]);
  };
  return (
    <SpecChange title={variable ? `Edit ${variable[0]}` : "Add a variable"} at={at} change={change} onClose={onClose}>
      <TextField label="Name" name="name" required value={name} onChange={(text) => { setName(text.trim()); }} />
      <ValueField value={value} onChange={setValue} hint={isSecret ? undefined : "The value is visible to everyone who can view the service. Use ${secrets.NAME} to reference a secret."} />
      <CheckField label="Store as a secret" name="secret" hint={`The value is encrypted and saved in project ${at.project} when you select Review. The service file contains only a reference.`} value={isSecret} onChange={setSecret} />
    </SpecChange>
  );
}

function SetSecret({ at, name, secret, onClose }: DialogProps & { readonly name: string; readonly secret: Secret | undefined }): VNode {
  const [value, setValue] = useState("");
  const isShared = secret?.project === null && hasAllProjects();
  const set = async (): Promise<void> => {
    if (!value) throw new Error("The value is empty.");
    await send("PUT", "/secrets/{name}", { name, project: isShared ? undefined : at.project }, { value });
    notify(`${name} saved.`);
    onClose();
  };
  return (
    <Dialog title={`Set secret ${name}`} onClose={onClose}>
      <Form submit="Set" onSubmit={set} onCancel={onClose}>
        {secret && <p>{isShared ? "This secret is shared by all projects. " : ""}The current value will be overwritten and cannot be recovered. Used by: {secret.used_by.join(", ") || "none yet"}.</p>}
        {!secret && !isClusterAdmin() && <p>If a global secret has this name, your value overrides it for all of project {at.project}.</p>}
        <ValueField value={value} onChange={setValue} />
      </Form>
    </Dialog>
  );
}

function Secrets({ onSet, ...props }: TabProps & { readonly onSet: (name: string, secret: Secret | undefined) => void }): VNode | null {
  const { at, spec } = props;
  const names = [...new Set([...[...JSON.stringify(spec).matchAll(/(?<!\$)\$\{secrets\.([\w.-]+)/g)].map((found) => found[1] ?? ""), ...(spec.secret_files ?? []).map((file) => file.replace(/[:=].*/, ""))])];
  const secrets = useLive("/secrets", may("deployer") && names.length ? {} : null, ON_EVENTS);
  if (!names.length) return null;
  const rows = names.map((name) => ({ name, secret: findSecret(secrets.data?.secrets ?? [], at.project, name) }));
  const unset = isClusterAdmin() ? <Badge state="missing" /> : <span class="dim">Not set in this project</span>;
  const columns: readonly Column<(typeof rows)[number]>[] = [
    { title: "Name", cell: ({ name }) => <code>{name}</code> },
    { title: "Scope", cell: ({ secret }) => secret && (secret.project ?? "all projects") },
    { title: "Updated", cell: ({ secret }) => (secret ? <span><Time of={secret.updated} /> by {secret.updated_by}</span> : unset) },
    { title: "", cell: ({ name, secret }) => <button type="button" class="small" aria-label={`Set ${name}`} onClick={() => { onSet(name, secret); }}>Set</button> },
  ];
  return (
    <Card title="Secrets" description="Deployers and admins can set secret values. Values are never shown." flush>
      {!secrets.data && <ErrorNotice error={secrets.error} />}
      <Table label="Secrets" columns={secrets.data ? columns : columns.slice(0, 1)} rows={rows} rowKey={({ name }) => name} empty="" />
    </Card>
  );
}

export function VariablesTab(props: TabProps): VNode {
  const { id, at, spec, detail } = props;
  const [dialog, setDialog] = useState<(current: DialogProps) => VNode>();
  const open = (render: (current: DialogProps) => VNode) => (): void => { setDialog(() => render); };
  const variables = variablesOf(spec);
  const removal = (name: string) => (p: DialogProps): VNode => (
    <SpecChange title={`Remove ${name}?`} at={at} change={(latest) => withVariables(latest, [], name)} onClose={p.onClose}>The instances of {id} will be recreated without this variable.</SpecChange>
  );
  const columns: readonly Column<Variable>[] = [
    { title: "Name", cell: ([name]) => <code class="variable-name">{name}</code> },
    { title: "Value", cell: ([, value]) => <code class="variable-value dim">{value.includes("${secrets.") && <><Icon name="lock" /> </>}{value}</code> },
    { title: "", cell: (variable) => may("deployer") && (
      <>
        <button type="button" class="small quiet" aria-label={`Edit ${variable[0]}`} onClick={open((p) => <EditVariable {...p} variable={variable} />)}>Edit</button>
        <button type="button" class="small quiet" aria-label={`Remove ${variable[0]}`} onClick={open(removal(variable[0]))}>Remove</button>
      </>
    ) },
  ];
  const actions = may("deployer") && (
    <>
      <button type="button" class="small" onClick={open((p) => <PasteVariables {...p} />)}>Paste .env</button>
      <button type="button" class="small" onClick={open((p) => <EditVariable {...p} />)}><Icon name="plus" />Add a variable</button>
    </>
  );
  const restart = <ActionButton role="deployer" class="small" run={() => send("POST", "/services/{name}/restart", at)} done={`Restarting ${id}.`}>Restart with the new values</ActionButton>;
  return (
    <>
      {detail.service.secrets_newer && <Notice tone="warning" actions={restart}>A secret has changed since the instances started. They still use the old value.</Notice>}
      <Card title="Environment variables" flush actions={actions}>
        <Table label="Variables" columns={columns} rows={variables} rowKey={([name]) => name} empty={<Empty icon="list" title="No variables">Add environment variables to configure the service's containers.</Empty>} />
      </Card>
      <Secrets {...props} onSet={(name, secret) => { open((p) => <SetSecret {...p} name={name} secret={secret} />)(); }} />
      {dialog?.({ ...props, onClose: () => { setDialog(undefined); } })}
    </>
  );
}
