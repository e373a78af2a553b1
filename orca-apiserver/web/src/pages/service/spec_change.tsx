/** A dialog that changes or adds a service or job in two steps: a form, then the file with its plan. */
import type { ComponentChildren, VNode } from "preact";
import { useRef, useState } from "preact/hooks";
import type { Spec } from "../../api/types.js";
import type { Texts } from "../../editor/draft.js";
import type { ServiceName } from "../../editor/edit_base.js";
import { notify } from "../../ui/action.js";
import { Dialog } from "../../ui/dialog.js";
import { Form } from "../../ui/form.js";
import { ErrorNotice, Notice } from "../../ui/notice.js";

interface SpecChangeProps {
  readonly title: string;
  readonly at: ServiceName;
  /** Applies the form's change to the latest spec, and again after a conflict. Returns undefined if nothing is left to deploy. What it throws is shown in the form. */
  readonly change: (latest: Spec) => Spec | undefined | Promise<Spec | undefined>;
  /** The result of `change` is a new service or job, and `at` stays as it is. */
  readonly creates?: "service" | "job";
  /** The values of the new secrets in the last result of `change`. */
  readonly secrets?: () => Texts;
  /** Shown in both steps. */
  readonly warning?: ComponentChildren;
  readonly wide?: boolean;
  readonly submit?: string;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

export function SpecChange({ title, at, change, creates, secrets, warning, wide = false, submit = "Review", onClose, children }: SpecChangeProps): VNode {
  const [review, setReview] = useState<VNode>();
  const [isReapplied, setReapplied] = useState(false);
  const [failure, setFailure] = useState<unknown>();
  const currentChange = useRef(change);
  currentChange.current = change;

  const back = (): void => { setReview(undefined); };
  const done = (): void => {
    notify("Change deployed.");
    onClose();
  };

  const prepare = async (afterConflict: boolean): Promise<void> => {
    setFailure(undefined);
    const [{ ChangeReview }, { loadBase, specText }] = await Promise.all([import("../../editor/change_review.js"), import("../../editor/edit_base.js")]);
    const base = await loadBase(at);
    const spec = await currentChange.current(base.spec);
    if (!spec) {
      onClose();
      return;
    }

    const reapply = (): void => { prepare(true).catch((error: unknown) => { back(); setFailure(error); }); };
    setReapplied(afterConflict);
    const draft = creates ? { text: specText(spec, creates === "job"), onlyNew: true } : { text: specText(spec, at.isJob), etag: base.etag };
    setReview(<ChangeReview key={base.etag} project={at.project} {...draft} format="toml" secrets={secrets?.()} onConflict={reapply} onDone={done} onCancel={back} cancelTitle="Back" />);
  };

  return (
    <Dialog title={title} wide={wide || review !== undefined} onClose={onClose}>
      {review && isReapplied && <Notice tone="warning" title="The plan has changed">Somebody else changed this service. The new plan applies your change to their version.</Notice>}
      {review && warning}
      {review ?? <Form submit={submit} onSubmit={() => prepare(false)} onCancel={onClose}>{children}{warning}<ErrorNotice error={failure} /></Form>}
    </Dialog>
  );
}
