/** CodeMirror for TOML and YAML. In a shadow root it uses constructed style sheets, which the content security policy permits. */
import { acceptCompletion, autocompletion, closeBrackets, completionStatus, type CompletionContext, type CompletionResult } from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { yaml } from "@codemirror/lang-yaml";
import { bracketMatching, HighlightStyle, StreamLanguage, syntaxHighlighting } from "@codemirror/language";
import { toml } from "@codemirror/legacy-modes/mode/toml";
import { setDiagnostics } from "@codemirror/lint";
import { EditorView, highlightActiveLineGutter, keymap, lineNumbers, placeholder } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import { FILE_NAMES, type Format } from "./draft.js";
import type { LineFault } from "./faults.js";
import { helpOf, keysOf, pathAtEnd, schemaAt, type KeySchema } from "./key_help.js";
import { parentsOf } from "./key_paths.js";
import { preferredName } from "./spellings.js";

export interface EditorEvents {
  readonly schema: () => KeySchema;
  readonly onChange: (text: string) => void;
  /** With the text up to the end of the cursor's line. */
  readonly onCursor: (before: string) => void;
  readonly onSubmit: () => void;
}

export interface Editor {
  readonly setText: (text: string) => void;
  readonly setFaults: (faults: readonly LineFault[]) => void;
  readonly destroy: () => void;
}

const COLORS = HighlightStyle.define([
  { tag: [tags.propertyName, tags.definition(tags.propertyName)], color: "var(--accent)" },
  { tag: tags.string, color: "var(--good)" },
  { tag: [tags.number, tags.atom, tags.bool, tags.labelName], color: "var(--warning)" },
  { tag: tags.comment, color: "var(--dim)", fontStyle: "italic" },
]);

const THEME = EditorView.theme({
  "&": { height: "100%", color: "var(--text)", fontSize: ".8125rem" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { fontFamily: "var(--mono)", lineHeight: "1.6" },
  "& .cm-content": { padding: ".5rem 0", caretColor: "var(--text)" },
  "& .cm-gutters": { border: "0", background: "var(--sunken)", color: "var(--dim)" },
  ".cm-lineNumbers .cm-gutterElement": { minWidth: "2.25rem", padding: "0 .5rem" },
  "& .cm-activeLineGutter": { background: "var(--hover)", color: "var(--text)" },
  ".cm-line": { padding: "0 .75rem" },
  ".cm-placeholder": { color: "var(--dim)" },
  "& .cm-tooltip": { border: "1px solid var(--line-strong)", borderRadius: "6px", background: "var(--card)", color: "var(--text)" },
  "& .cm-tooltip.cm-tooltip-autocomplete > ul": { fontFamily: "var(--mono)" },
  "& .cm-tooltip.cm-tooltip-autocomplete > ul > li": { padding: ".15rem .6rem" },
  "& .cm-tooltip-autocomplete ul li[aria-selected]": { background: "var(--accent-back)", color: "var(--accent)" },
  "& .cm-tooltip.cm-completionInfo": { maxWidth: "20rem", padding: ".4rem .6rem" },
  /* The usual wave is an image in a data: URL, which the policy refuses. */
  ".cm-lintRange-error": { backgroundImage: "none", backgroundColor: "var(--bad-back)", textDecoration: "underline wavy var(--bad)", textUnderlineOffset: ".2em" },
  ".cm-diagnostic-error": { borderLeftColor: "var(--bad)" },
});

/** A list that has only just opened accepts nothing. Tab must not leave the editor then. */
function completeByTab(view: EditorView): boolean {
  return acceptCompletion(view) || completionStatus(view.state) !== null;
}

function complete(context: CompletionContext, format: Format, root: KeySchema): CompletionResult | null {
  const before = context.state.sliceDoc(0, context.pos);
  const line = before.slice(before.lastIndexOf("\n") + 1);
  const word = /[\w-]*$/.exec(line)?.[0] ?? "";
  const start = line.slice(0, line.length - word.length);
  const from = context.pos - word.length;
  const isToml = format === "toml";
  if ((isToml ? /=\s*"$/ : /^[ -]*[\w-]+: "?$/).test(start)) {
    const values = schemaAt(root, pathAtEnd(before, format))?.enum;
    return values ? { from, options: values.map((value) => ({ label: String(value) })) } : null;
  }
  const [, brackets, dotted] = (isToml ? /^\s*(\[*)((?:[\w-]+\.)*)$/ : /^[ -]*()()$/).exec(start) ?? [];
  if (dotted === undefined || (!word && !dotted && !context.explicit)) return null;
  const keys = keysOf(schemaAt(root, [...(brackets ? [] : parentsOf(before, !isToml)), ...dotted.split(".").slice(0, -1)])) ?? {};
  const isAtEnd = !brackets && context.state.doc.lineAt(context.pos).to === context.pos;
  const offered = Object.entries(keys).filter(([name, key]) => name === preferredName(name) && (!brackets || keysOf(key) || key.type === "object"));
  return { from, validFor: /^[\w-]*$/, options: offered.map(([label, key]) => ({ label, info: helpOf(key), apply: isAtEnd ? label + (isToml ? " = " : ": ") : label })) };
}

export function createEditor(host: HTMLElement, format: Format, doc: string, hint: string, events: EditorEvents): Editor {
  const root = host.shadowRoot ?? host.attachShadow({ mode: "open" });
  const view = new EditorView({
    doc,
    root,
    parent: root,
    extensions: [
      format === "toml" ? StreamLanguage.define(toml) : yaml(),
      lineNumbers(), highlightActiveLineGutter(), history(), bracketMatching(), closeBrackets(), placeholder(hint), EditorView.lineWrapping, syntaxHighlighting(COLORS), THEME,
      autocompletion({ icons: false, override: [(context) => complete(context, format, events.schema())] }),
      keymap.of([{ key: "Mod-Enter", run: () => { events.onSubmit(); return true; } }, { key: "Tab", run: completeByTab }, ...defaultKeymap, ...historyKeymap]),
      EditorView.contentAttributes.of({ "aria-label": FILE_NAMES[format], tabindex: "0" }),
      /* Outside of the shadow root nobody sees that a key was typed into a text. */
      EditorView.domEventObservers({ keydown: (event) => { if (!event.ctrlKey && !event.metaKey) event.stopPropagation(); } }),
      EditorView.updateListener.of(({ docChanged, selectionSet, state }) => {
        if (docChanged) events.onChange(state.doc.toString());
        if (docChanged || selectionSet) events.onCursor(state.sliceDoc(0, state.doc.lineAt(state.selection.main.head).to));
      }),
    ],
  });
  return {
    setText: (text) => {
      if (text !== view.state.doc.toString()) view.dispatch({ changes: { from: 0, to: view.state.doc.length, insert: text } });
    },
    setFaults: (faults) => {
      const { doc: text } = view.state;
      view.dispatch(setDiagnostics(view.state, faults.flatMap(({ line, message }) => {
        const at = line ? text.line(Math.min(line, text.lines)) : undefined;
        return at ? [{ from: at.to - at.text.trimStart().length, to: at.to, severity: "error", message }] : [];
      })));
    },
    destroy: () => { view.destroy(); },
  };
}
