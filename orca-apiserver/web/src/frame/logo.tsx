/** The same drawing as icon.svg. */
import type { VNode } from "preact";

export function Logo(): VNode {
  return (
    <svg class="logo" viewBox="0 0 32 32" aria-hidden="true">
      <rect width="32" height="32" rx="7" fill="#17324d" /><path d="M7 21c0-8 4-13 11-13 4 0 7 3 7 7 0 5-4 9-9 9H9c-1 0-2-1-2-3z" fill="#fff" /><circle cx="19" cy="14" r="2" fill="#17324d" />
    </svg>
  );
}
