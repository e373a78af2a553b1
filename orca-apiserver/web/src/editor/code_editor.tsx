/** A field for a service.toml or a Compose file, with the help of the key at the cursor. CodeMirror is loaded when it is shown. */
import type { VNode } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { ErrorNotice } from "../ui/notice.js";
import { ONCE, useLive } from "../ui/use_live.js";
import type { Editor } from "./codemirror.js";
import type { Format } from "./draft.js";
import type { LineFault } from "./faults.js";
import { helpOf, pathAtEnd, rootSchema, schemaAt, type Keys } from "./key_help.js";

interface CodeEditorProps {
  readonly format: Format;
  readonly value: string;
  readonly onChange: (text: string) => void;
  /** They are marked on their lines. */
  readonly faults: readonly LineFault[];
  readonly placeholder?: string;
  /** For Ctrl+Enter. */
  readonly onSubmit?: () => void;
}

/** Texts of the reference have `code` in backticks. */
function Help({ text }: { readonly text: string }): VNode {
  return <>{text.split("`").map((part, i) => (i % 2 ? <code key={i}>{part}</code> : part))}</>;
}

export function CodeEditor(props: CodeEditorProps): VNode {
  const { format, value, faults } = props;
  const host = useRef<HTMLDivElement>(null);
  const [editor, setEditor] = useState<Editor>();
  const [error, setError] = useState<unknown>();
  const [path, setPath] = useState<readonly string[]>([]);
  const document = useLive("/openapi.json", {}, ONCE).data as { readonly components: { readonly schemas: Keys } } | undefined;
  const schema = useMemo(() => rootSchema(format, document?.components.schemas ?? {}), [format, document]);
  const latest = useRef({ props, schema });
  latest.current = { props, schema };
  useLayoutEffect(() => {
    const loading = import("./codemirror.js").then(({ createEditor }) => host.current && createEditor(host.current, format, latest.current.props.value, latest.current.props.placeholder ?? "", {
      schema: () => latest.current.schema,
      onChange: (text) => { latest.current.props.onChange(text); },
      onCursor: (before) => { setPath(pathAtEnd(before, format)); },
      onSubmit: () => latest.current.props.onSubmit?.(),
    }));
    loading.then((made) => { setEditor(made ?? undefined); }, setError);
    return () => { loading.then((made) => made?.destroy(), () => undefined); };
  }, [format]);
  useLayoutEffect(() => { editor?.setText(value); }, [editor, value]);
  useEffect(() => { editor?.setFaults(faults); }, [editor, faults]);
  const help = helpOf(schemaAt(schema, path) ?? {});
  return (
    <div class="editor">
      <ErrorNotice error={error} />
      <div class="editor-text" ref={host} />
      <p class="editor-help">
        {help ? <><strong>{path.at(-1)}</strong> <Help text={help} /></> : <>Press <kbd>Ctrl</kbd> <kbd>Space</kbd> for suggestions.</>}
      </p>
    </div>
  );
}
