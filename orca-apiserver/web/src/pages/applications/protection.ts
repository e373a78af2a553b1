/** How well a volume is protected against the loss of its node. */
import type { Schema } from "../../api/types.js";
import { toneOf, type Tone } from "../../ui/badge.js";
import { duration } from "../../ui/format.js";
import { volumeId } from "../data/volume.js";
import type { ServiceSummary } from "./service_table.js";

export type Volume = Schema<"Volumes">["volumes"][number];

/** A backup or standby copy that is older than this does not count as protection. */
const OLD_SECONDS = 8 * 86400;

/** One row for each volume, without its old copies. */
export function currentVolumes(copies: readonly Volume[]): readonly Volume[] {
  return [...new Map(copies.filter((copy) => !copy.old).map((copy) => [volumeId(copy), copy])).values()];
}

function secondsSince(time: string | null | undefined): number {
  return time ? Math.max(0, Date.now() - Date.parse(time)) / 1000 : Infinity;
}

export function protectionOf(volume: Volume, services: readonly ServiceSummary[]): { readonly tone: Tone; readonly text: string } {
  const backups = services.filter((s) => s.backup && s.project === volume.project && volume.services.includes(s.name)).map((s) => s.backup);
  const failure = backups.find((backup) => backup?.error)?.error;
  const failedProof = backups.find((backup) => backup?.proof_error)?.proof_error;
  const standbyFault = volume.standby?.problem || volume.standby?.error;
  const backupAge = secondsSince(volume.last_backup?.time);
  const standbyAge = secondsSince(volume.standby?.time);
  if (toneOf(volume.state) === "bad") return { tone: "bad", text: `volume is ${volume.state}` };
  if (volume.preview) return { tone: "neutral", text: "deleted with its preview" };
  if (failure) return { tone: "bad", text: `last backup failed: ${failure}` };
  if (failedProof) return { tone: "bad", text: `restore test failed: ${failedProof}` };
  if (standbyFault) return { tone: "bad", text: `standby copy: ${standbyFault}` };
  const has = [backupAge < Infinity && `backup ${duration(backupAge)} old`, standbyAge < Infinity && `standby copy ${duration(standbyAge)} old`].filter(Boolean);
  if (volume.last_backup?.only_on_node && backupAge < OLD_SECONDS && standbyAge >= OLD_SECONDS)
    return { tone: "neutral", text: `${has.join(", ")}; the backup directory is on the same node and will be lost with it, unless it is a remote mount` };
  return { tone: Math.min(backupAge, standbyAge) < OLD_SECONDS ? "good" : "warning", text: has.join(", ") || "no backup, no standby copy" };
}
