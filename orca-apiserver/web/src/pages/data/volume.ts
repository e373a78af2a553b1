/** Names and addresses of volumes, and who may change them. */
import { hasAllProjects, may } from "../../api/session.js";
import type { Schema } from "../../api/types.js";
import { address } from "../../ui/address.js";

export type VolumeRow = Schema<"Volumes">["volumes"][number];
/** What a row of the list and a volume's own answer both have. */
export type Volume = Omit<VolumeRow, "copy" | "in_use" | "old" | "size">;

export function isClusterAdmin(): boolean {
  return may("admin") && hasAllProjects();
}

/** Within its project: "data", or "data@2" for that of a member or node. */
export function volumeName({ name, slot }: Pick<Volume, "name" | "slot">): string {
  return slot ? `${name}@${slot}` : name;
}

export function volumeId(volume: Volume): string {
  return `${volume.project}/${volumeName(volume)}`;
}

export function volumeAddress(volume: Volume): string {
  return address("volume", volume.project, volumeName(volume));
}

/** The parameters of its routes. */
export function volumeRoute(volume: Volume): { name: string; project: string } {
  return { name: volumeName(volume), project: volume.project };
}

export function usersOf(volume: Volume): string[] {
  return [...volume.services, ...volume.jobs];
}

/** Whose backups have it: a job's have only the volumes that no service names. */
export function backedUpWith(volume: Volume): readonly string[] {
  return volume.services.length ? volume.services : volume.jobs;
}
