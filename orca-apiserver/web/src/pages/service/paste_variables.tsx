/** The dialog that adds a .env file to a service: the text, its rows, then the review. */
import type { VNode } from "preact";
import { useRef, useState } from "preact/hooks";
import { get } from "../../api/client.js";
import type { ServiceSpec } from "../../api/types.js";
import { randomHex, type Texts } from "../../editor/draft.js";
import { loadBase, type ServiceName } from "../../editor/edit_base.js";
import { Dialog } from "../../ui/dialog.js";
import { Field, Form } from "../../ui/form.js";
import { readEnvFile } from "../create/env_file.js";
import { namesSecret, secretName, splitSecrets, type Variable } from "../create/proposals.js";
import { Variables } from "../create/variables.js";
import { SpecChange } from "./spec_change.js";

function secretVariables(spec: ServiceSpec): readonly string[] {
  return Object.entries(spec.env ?? {}).filter(([, value]) => namesSecret(String(value))).map(([name]) => name);
}

/** Returns a function that chooses the secret for a variable. It never overwrites a secret that anything else uses. */
async function secretNamer(at: ServiceName, spec: ServiceSpec): Promise<(variable: string) => string> {
  const usual = (variable: string): string => secretName(`${at.name.toUpperCase()}_${variable}`);
  const unique = (variable: string): string => `${usual(variable)}_${randomHex(4).toUpperCase()}`;

  const [{ secrets }, git] = await Promise.all([get("/secrets", {}), get("/git/projects/{name}", { name: at.project })]);
  const visible = secrets.filter(({ project }) => project === at.project || project === null);
  const isExclusive = (name: string): boolean =>
    visible.some((one) => one.name === name && one.project === at.project && one.used_by.join() === `${at.project}/${at.name}`);

  return (variable) => {
    const current = /^\$\{secrets\.(\w+)\}$/.exec(String(spec.env?.[variable]))?.[1];
    const rest = JSON.stringify({ ...spec, env: { ...spec.env, [variable]: undefined } });

    /* A service of the infra repository is only deployed when its file changes, so it needs a new name. */
    if (current && isExclusive(current) && !new RegExp(`\\b${current}\\b`).test(rest) && !git.services.includes(at.name)) return current;
    return visible.some(({ name }) => name === usual(variable)) ? unique(variable) : usual(variable);
  };
}

export function PasteVariables({ at, onClose }: { readonly at: ServiceName; readonly onClose: () => void }): VNode {
  const [text, setText] = useState("");
  const [rows, setRows] = useState<readonly Variable[]>();
  const secrets = useRef<Texts>({});

  if (!rows) {
    const parse = async (): Promise<void> => { setRows(await readEnvFile(text, secretVariables((await loadBase(at)).spec))); };
    return (
      <Dialog title="Paste variables" onClose={onClose}>
        <Form submit="Continue" onSubmit={parse} onCancel={onClose}>
          <Field label=".env file contents" hint="Existing variables with the same names are overwritten. Choose which are secret in the next step.">
            {(control) => <textarea {...control} name="variables" rows={8} required spellcheck={false} placeholder="NAME=value" value={text} onInput={(event) => { setText(event.currentTarget.value); }} />}
          </Field>
        </Form>
      </Dialog>
    );
  }

  const change = async (spec: ServiceSpec): Promise<ServiceSpec> => {
    const alreadySecret = secretVariables(spec);
    const marked = rows.map((row) => (alreadySecret.includes(row.name) ? { isSecret: true, ...row } : row));
    const split = splitSecrets(marked, await secretNamer(at, spec));
    secrets.current = split.secrets;
    return { ...spec, env: { ...spec.env, ...split.env } };
  };
  return (
    <SpecChange title="Paste variables" at={at} wide change={change} secrets={() => secrets.current} onClose={onClose}>
      <Variables value={rows} onChange={setRows} hint="Secrets are stored encrypted when you deploy." />
    </SpecChange>
  );
}
