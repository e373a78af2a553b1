/* The settings for checkpoints, rehearsals and masking. Fields that were not edited keep other people's changes. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Spec } from "../../api/types.js";
import { CheckField, TextField } from "../../ui/form.js";
import { commandText, parseCommand } from "./command_line.js";
import { COMMAND_HINT, useField, type SettingProps } from "./setting_forms.js";
import { SpecChange } from "./spec_change.js";

function unlessEmpty<Table extends object>(table: Table): Table | undefined {
  return Object.values(table).some((value) => value !== undefined) ? table : undefined;
}

/* These commands do not go through the image's entrypoint. */
function parseOptional(text: string): readonly string[] | undefined {
  return text.trim() ? parseCommand(text, {}) : undefined;
}

export function safetyText({ deploy }: Spec): string {
  return `Checkpoints: ${deploy?.checkpoint ? "on" : "off"}, automatic rehearsals: ${deploy?.rehearse ? "on" : "off"}, smoke test: ${commandText({ command: deploy?.smoke_test }) || "none"}`;
}

export function EditSafety({ at, spec, onClose }: SettingProps): VNode {
  const [original] = useState({ checkpoint: spec.deploy?.checkpoint ?? false, rehearse: spec.deploy?.rehearse ?? false });
  const [checkpoint, setCheckpoint] = useState(original.checkpoint);
  const [rehearse, setRehearse] = useState(original.rehearse);
  const [smokeTest, isSmokeTestEdited] = useField(commandText({ command: spec.deploy?.smoke_test }));

  const change = (latest: Spec): Spec => {
    const deploy = { ...latest.deploy };
    if (checkpoint !== original.checkpoint) deploy.checkpoint = checkpoint || undefined;
    if (rehearse !== original.rehearse) deploy.rehearse = rehearse || undefined;
    if (isSmokeTestEdited) deploy.smoke_test = parseOptional(smokeTest.value);
    return { ...latest, deploy: unlessEmpty(deploy) };
  };
  return (
    <SpecChange title="Edit deploy safety" at={at} change={change} onClose={onClose}>
      <CheckField label="Take a checkpoint before each deploy" name="checkpoint" hint="Copies the data of this service and its dependencies, so that you can roll back with data." value={checkpoint} onChange={setCheckpoint} />
      <CheckField label="Rehearse Git pushes and image updates" name="rehearse" hint="They are deployed only if they work on a copy of production's data." value={rehearse} onChange={setRehearse} />
      <TextField label="Smoke test" name="smoke_test" placeholder="None" {...smokeTest} hint={`Runs in the service's container at the end of a rehearsal. ${COMMAND_HINT}`} />
    </SpecChange>
  );
}

export function EditMask({ at, spec, onClose }: SettingProps): VNode {
  const [mask, isMaskEdited] = useField(commandText({ command: spec.preview?.mask }));
  const [empty, isEmptyEdited] = useField(spec.preview?.empty_volumes?.join(", "));

  const change = (latest: Spec): Spec => {
    const preview = { ...latest.preview };
    if (isMaskEdited) preview.mask = parseOptional(mask.value);
    if (isEmptyEdited) preview.empty_volumes = empty.value.match(/[^\s,]+/g) ?? undefined;
    return { ...latest, preview: unlessEmpty(preview) };
  };
  return (
    <SpecChange title="Edit preview masking" at={at} change={change} onClose={onClose}>
      <TextField label="Masking command" name="mask" placeholder="None" {...mask} hint={`Anonymizes a copy of this service's volumes and databases before a preview gets it. ${COMMAND_HINT}`} />
      <TextField label="Volumes to leave empty" name="empty_volumes" placeholder="None" {...empty} hint="Names, separated by commas. Previews never get their data." />
    </SpecChange>
  );
}
