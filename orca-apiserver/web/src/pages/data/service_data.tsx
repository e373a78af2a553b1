/** The tab of a service with its volumes, their standby copies, and its backups. */
import type { VNode } from "preact";
import { may } from "../../api/session.js";
import { address } from "../../ui/address.js";
import { Card, Empty } from "../../ui/layout.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { BackupsCard } from "./backup_table.js";
import { usersOf } from "./volume.js";
import { VolumeTable } from "./volume_table.js";

export function ServiceData({ project, service }: { readonly project: string; readonly service: string }): VNode {
  const live = useLive("/volumes", { project });
  const hasBackups = useLive("/backups", { project }).data?.backups.some((backup) => backup.service === service);
  const none = (
    <Empty icon="disk" title="This service has no volume" action={may("deployer") && <a class="button" href={address("service", project, service, "settings")}>Go to settings</a>}>
      Files that the service writes are lost when its container is replaced. To persist a directory, add a volume.
    </Empty>
  );
  return (
    <Loaded of={live}>{({ volumes }) => {
      const own = volumes.filter((volume) => usersOf(volume).includes(service));
      return (
        <>
          {own.length ? <Card title="Volumes" flush><VolumeTable volumes={own} project={project} without="Used by" empty="Only old copies remain." /></Card> : none}
          {(own.length > 0 || hasBackups) && <BackupsCard project={project} service={service} only={(backup) => backup.service === service} />}
        </>
      );
    }}</Loaded>
  );
}
