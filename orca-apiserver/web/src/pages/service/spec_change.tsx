/** A dialog that changes a service's spec in two steps: a form, then the file with its plan. */
import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import type { ServiceSpec } from "../../api/types.js";
import { notify } from "../../ui/action.js";
import { Dialog } from "../../ui/dialog.js";
import { Form } from "../../ui/form.js";

interface SpecChangeProps {
  readonly title: string;
  readonly project: string;
  /** The spec with the form's change; undefined if nothing is left to deploy. What it throws is shown in the form. */
  readonly change: () => ServiceSpec | undefined | Promise<ServiceSpec | undefined>;
  readonly submit?: string;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

export function SpecChange({ title, project, change, submit = "Review", onClose, children }: SpecChangeProps): VNode {
  const [review, setReview] = useState<VNode>();
  const done = (): void => {
    notify("The change is deployed.");
    onClose();
  };
  const next = async (): Promise<void> => {
    const [{ ChangeReview }, { stringify }] = await Promise.all([import("../../editor/change_review.js"), import("smol-toml")]);
    const spec = await change();
    if (spec) setReview(<ChangeReview project={project} text={stringify({ service: [spec] })} format="toml" onDone={done} onCancel={() => { setReview(undefined); }} cancelTitle="Back" />);
    else onClose();
  };
  return (
    <Dialog title={title} wide={review !== undefined} onClose={onClose}>
      {review ?? <Form submit={submit} onSubmit={next} onCancel={onClose}>{children}</Form>}
    </Dialog>
  );
}
