/** The dialog that restores a backup: it names what is replaced. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import type { Schema, ServiceSpec } from "../../api/types.js";
import { notify } from "../../ui/action.js";
import { Dialog } from "../../ui/dialog.js";
import { Choice, Form, SelectField, TextField } from "../../ui/form.js";
import { Time } from "../../ui/format.js";
import { Notice } from "../../ui/notice.js";
import { Loaded, ONCE, useLive } from "../../ui/use_live.js";
import { usersOf, volumeName, type VolumeRow } from "./volume.js";

interface Props {
  readonly backup: Schema<"Backup">;
  readonly onClose: () => void;
}
type FormProps = Props & { readonly volumes: readonly VolumeRow[] };

function InPlace({ backup, volumes, onClose }: FormProps): VNode {
  const { project, service, slot } = backup;
  const id = `${project}/${service}`;
  const own = volumes.filter((v) => !v.old && v.slot === slot && v.services.includes(service));
  const detail = useLive("/services/{name}", own.length ? { name: service, project } : null, ONCE);
  const spec: ServiceSpec | undefined = detail.data?.spec ?? undefined;
  const rewritten = spec?.backup?.restore_hook ? own.map((v) => v.name).filter((name) => !backup.volumes.includes(name)) : [];
  const stopped = new Set(volumes.filter((v) => v.slot === slot && [...backup.volumes, ...rewritten].includes(v.name)).flatMap(usersOf));
  const [typed, setTyped] = useState("");
  const restore = async (): Promise<void> => {
    await send("POST", "/backups/{name}/restore", { name: backup.id }, { stop: true });
    notify(`${id} is being restored.`);
    onClose();
  };
  const form = (
    <Form submit="Restore" danger disabled={typed.trim() !== id} onSubmit={restore} onCancel={onClose}>
      <div class="stack tight">
        <p>This replaces the content of:</p>
        <ul>
          {backup.volumes.map((name) => <li key={name}><strong>{project}/{volumeName({ name, slot })}</strong></li>)}
          {rewritten.map((name) => <li key={name}><strong>{project}/{volumeName({ name, slot })}</strong>, by the service's <code>restore_hook</code></li>)}
        </ul>
        <p>{stopped.size > 0 && `The restore briefly stops ${[...stopped].join(", ")}. `}The current data is kept for a week as an old copy, listed on the volume's page.</p>
      </div>
      <TextField id="typed-name" label={<>Type <code>{id}</code> to confirm</>} value={typed} onChange={setTyped} />
    </Form>
  );
  return own.length ? <Loaded of={detail}>{() => form}</Loaded> : form;
}

function Beside({ backup, volumes, onClose }: FormProps): VNode {
  const [volume, setVolume] = useState(backup.volumes[0] ?? "");
  const [to, setTo] = useState(`${volume}-restored`);
  const exists = volumes.some(({ name }) => name === to);
  const restore = async (): Promise<void> => {
    await send("POST", "/backups/{name}/restore", { name: backup.id }, { volume, to });
    notify(`Restoring to ${backup.project}/${to}.`);
    onClose();
  };
  return (
    <Form submit="Restore" disabled={exists} onSubmit={restore} onCancel={onClose}>
      <p>Nothing is replaced or stopped. To read the files, mount the new volume in a service.</p>
      {backup.volumes.length > 1 && <SelectField label="Volume to restore" value={volume} onChange={setVolume} options={backup.volumes} />}
      <TextField label="New volume name" name="to" required value={to} onChange={setTo} error={exists ? `${backup.project} already has a volume with this name.` : undefined} />
    </Form>
  );
}

export function RestoreDialog({ backup, onClose }: Props): VNode {
  const live = useLive("/volumes", { project: backup.project });
  const [how, setHow] = useState<"place" | "beside">("place");
  const Way = how === "place" ? InPlace : Beside;
  return (
    <Dialog title={`Restore ${backup.project}/${backup.service}`} onClose={onClose}>
      <p class="dim">Backup {backup.id} from {new Date(backup.requested ?? 0).toLocaleString()}, <Time of={backup.requested} /></p>
      {(backup.incomplete || backup.error) && <Notice tone="warning" title="This backup is incomplete">{backup.incomplete || backup.error}</Notice>}
      {backup.verify?.error && <Notice tone="warning" title="Verification failed">{backup.restore_warning}</Notice>}
      <div><Choice label="Destination" value={how} onChange={setHow} options={[["place", "Replace current data"], ["beside", "New volume"]]} /></div>
      <Loaded of={live}>{({ volumes }) => <Way backup={backup} volumes={volumes} onClose={onClose} />}</Loaded>
    </Dialog>
  );
}
