/* What a service runs: its commit if orca built the image, and otherwise the image. */
import type { VNode } from "preact";

interface Versioned {
  readonly image: string;
  readonly commit?: string;
  readonly subject?: string;
}

export function shortImage(image: string): string {
  return image.replace(/(sha256:[0-9a-f]{12})[0-9a-f]+$/, "$1");
}

export function Commit({ commit, subject }: { readonly commit: string; readonly subject?: string }): VNode {
  return <><code title={commit}>{commit.slice(0, 7)}</code> {subject}</>;
}

/* One line, for tables. */
export function Version({ of: { image, commit, subject } }: { readonly of: Versioned }): VNode {
  return <span class="clipped" title={commit ? subject : image}>{commit ? <Commit commit={commit} subject={subject} /> : shortImage(image)}</span>;
}
