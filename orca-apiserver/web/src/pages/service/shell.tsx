/** A shell in a running container of a service, and a console in a one-off container. */
import type { VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { errorText } from "../../api/client.js";
import { Badge } from "../../ui/badge.js";
import { Empty } from "../../ui/layout.js";
import { Words } from "../../ui/links.js";
import { Notice } from "../../ui/notice.js";
import { numberOf, type TabProps } from "./tab.js";
import type { Target } from "./terminal.js";

function Session({ target }: { readonly target: Target }): VNode {
  const box = useRef<HTMLDivElement>(null);
  const [isOpen, setOpen] = useState(false);
  const [waiting, setWaiting] = useState("");
  const [notes, setNotes] = useState<readonly string[]>([]);
  const [end, setEnd] = useState<{ readonly text: string; readonly isFault: boolean }>();
  /* Removing the element resizes the terminal, so a layout effect closes the terminal first. */
  useLayoutEffect(() => {
    const leaving = new AbortController();
    const listener = { onOpen: () => { setOpen(true); }, onWaiting: setWaiting, onNotes: setNotes, onEnd: (text: string, isFault: boolean) => { setEnd({ text, isFault }); } };
    setOpen(false);
    setWaiting("");
    setNotes([]);
    setEnd(undefined);
    import("./terminal.js").then(({ openTerminal }) => { if (box.current && !leaving.signal.aborted) openTerminal(box.current, target, listener, leaving.signal); })
      .catch((error: unknown) => { listener.onEnd(errorText(error), true); });
    return () => { leaving.abort(); };
  }, [target]);
  return (
    <>
      {notes.map((note) => <Notice key={note} tone="neutral"><Words text={note} /></Notice>)}
      {end ? <Notice tone={end.isFault ? "bad" : "neutral"} alert>{end.text}</Notice>
        : <div class="row" role="status"><Badge tone={isOpen ? "good" : "neutral"}>{isOpen ? "connected" : "connecting"}</Badge><span class="second dim">{!isOpen && waiting ? waiting : "Shift+Tab leaves the terminal."}</span></div>}
      <div class="shell"><div ref={box} /></div>
    </>
  );
}

/** Works for services and jobs, whether they run or not. */
export function Console({ at }: { readonly at: { readonly project: string; readonly name: string } }): VNode {
  const [line, setLine] = useState("sh");
  const [volumes, setVolumes] = useState(true);
  const [target, setTarget] = useState<Target>();
  const start = (event: Event): void => {
    event.preventDefault();
    const text = line.trim();
    const isOneWord = /^[\w./-]+$/.test(text); /* then the image needs no shell */
    setTarget({ oneOff: at, command: isOneWord ? [text] : ["sh", "-c", text], volumes });
  };
  return (
    <>
      <form class="row" onSubmit={start}>
        <input type="text" class="mono" aria-label="Command" size={30} required spellcheck={false} autocapitalize="off" value={line} onInput={(event) => { setLine(event.currentTarget.value); }} />
        <label class="check"><input type="checkbox" checked={volumes} onChange={(event) => { setVolumes(event.currentTarget.checked); }} />Mount volumes</label>
        <button type="submit" class={target ? undefined : "primary"}>{target ? "Start new console" : "Start console"}</button>
      </form>
      {target ? <Session target={target} /> : (
        <Empty icon="terminal" title="Run a command in a new container">
          The container has the image, variables, network and volumes of {at.name}, and receives no traffic. It is removed when the command exits or you leave this page.
        </Empty>
      )}
    </>
  );
}

export function ShellTab({ id, at, detail, spec, query }: TabProps): VNode {
  const running = detail.instances.filter(({ state }) => state === "running").map(numberOf);
  const [chosen, setChosen] = useState(query.get("instance") ?? "");
  const [container, setContainer] = useState("");
  const [cmd, setCmd] = useState("sh");
  const [target, setTarget] = useState<Target | undefined>(query.has("instance") ? { exec: { ...at, cmd, instance: chosen } } : undefined);
  const instance = running.includes(chosen) ? chosen : running[0];
  if (!instance && !target) return <Empty icon="terminal" title="No running instances">Start {id} to open a shell, or use the Console tab, which starts a new container.</Empty>;
  return (
    <>
      <form class="row" onSubmit={(event) => { event.preventDefault(); setTarget({ exec: { ...at, cmd, instance, container } }); }}>
        <select aria-label="Instance" value={instance} onChange={(event) => { setChosen(event.currentTarget.value); }}>{running.map((one) => <option key={one} value={one}>Instance {one}</option>)}</select>
        {spec.containers && (
          <select aria-label="Container" value={container} onChange={(event) => { setContainer(event.currentTarget.value); }}>
            <option value="">Main container</option>{spec.containers.map(({ name }) => <option key={name} value={name}>Sidecar {name}</option>)}
          </select>
        )}
        <input type="text" class="mono" aria-label="Command" size={10} required spellcheck={false} autocapitalize="off" value={cmd} onInput={(event) => { setCmd(event.currentTarget.value); }} />
        <button type="submit" class={target ? undefined : "primary"}>{target ? "Reconnect" : "Connect"}</button>
      </form>
      {target ? <Session target={target} /> : <Empty icon="terminal" title="Open a shell in the container">Changes outside volumes are lost when the instance is replaced. The audit log records who opens a shell.</Empty>}
    </>
  );
}
