/** The role and project fields of tokens and users. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { hasAllProjects, session } from "../../api/session.js";
import type { Role } from "../../api/types.js";
import { SelectField } from "../../ui/form.js";
import { NameField } from "../../ui/name_field.js";

const ROLES: Readonly<Record<Role, string>> = {
  viewer: "Can view status, events and logs.",
  deployer: "Can also deploy, restart services, set secrets and open shells.",
  admin: "Can also manage users, tokens, secrets and restores. With access to all projects, can manage nodes.",
};

interface Permissions {
  readonly role: Role;
  readonly projects: readonly string[];
}

export function usePermissions(initial?: Permissions): { readonly fields: VNode; readonly value: Permissions } {
  const [role, setRole] = useState(initial?.role ?? "viewer");
  const [projects, setProjects] = useState((initial ?? session())?.projects.join(", ") ?? "");

  const fields = (
    <>
      <SelectField<Role> label="Role" name="role" value={role} onChange={setRole} options={["viewer", "deployer", "admin"]} hint={ROLES[role]} />
      <NameField of="projects" label="Projects" name="projects" required={!hasAllProjects()} value={projects} onChange={setProjects} hint={`Separated by commas.${hasAllProjects() ? " Leave empty for all projects." : ""}`} />
    </>
  );
  return { fields, value: { role, projects: projects.split(/[\s,]+/).filter(Boolean) } };
}
