/** Commands, files and differences. */
import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { Icon } from "./icon.js";

const COPIED_MS = 2000;

/** Copies the text of the `code` element beside it. */
function CopyButton({ text, what }: { readonly text: string; readonly what: string }): VNode {
  const [result, setResult] = useState("");
  const button = useRef<HTMLButtonElement>(null);
  useEffect(() => {
    const timer = setTimeout(() => { setResult(""); }, COPIED_MS);
    return () => { clearTimeout(timer); };
  }, [result]);
  const select = (): void => {
    const code = button.current?.closest(".command, .code")?.querySelector("code");
    if (code) getSelection()?.selectAllChildren(code);
    // eslint-disable-next-line @typescript-eslint/no-deprecated -- pages over plain HTTP have no navigator.clipboard
    setResult(document.execCommand("copy") ? "Copied" : "Press Ctrl+C");
  };
  const copy = (): void => {
    if (isSecureContext) navigator.clipboard.writeText(text).then(() => { setResult("Copied"); }, select);
    else select();
  };
  return <button type="button" class="quiet small" ref={button} onClick={copy} aria-label={result || `Copy ${what}`} title="Copy"><Icon name={result === "Copied" ? "check" : "copy"} />{result}</button>;
}

/** One line to copy: a command, a key, an address. */
export function Command({ text, what = "the command" }: { readonly text: string; readonly what?: string }): VNode {
  return <div class="command"><code>{text}</code><CopyButton text={text} what={what} /></div>;
}

/** A file or an output. With a title, it can be copied. */
export function CodeBlock({ text, title }: { readonly text: string; readonly title?: string }): VNode {
  return (
    <div class="code">
      {title && <div class="code-head"><span>{title}</span><CopyButton text={text} what={title} /></div>}
      <pre tabIndex={0}><code>{text}</code></pre>
    </div>
  );
}

function classOfLine(line: string): string | undefined {
  return /^(\+\+\+|---|@@)/.test(line) ? "place" : line.startsWith("+") ? "added" : line.startsWith("-") ? "removed" : undefined;
}

/** A unified diff. */
export function Diff({ text }: { readonly text: string }): VNode {
  return <div class="code"><pre class="diff" tabIndex={0}>{text.trimEnd().split("\n").map((line, i) => <span key={i} class={classOfLine(line)}>{line}{"\n"}</span>)}</pre></div>;
}
