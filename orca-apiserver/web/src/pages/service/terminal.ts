/** A terminal in a container: xterm.js over the exec protocol. */
import { FitAddon } from "@xterm/addon-fit";
import { Terminal } from "@xterm/xterm";
import { errorText, send, urlOf } from "../../api/client.js";
import type { Parameters } from "../../api/types.js";
import { permitStyles } from "../../ui/permitted_styles.js";

const INPUT = 0;
const CONTROL = 3;
const PIECE = 32768;

/** A command in a running instance, or in a one-off container with the settings of a service or job. */
export type Target =
  | { readonly exec: Parameters<"GET", "/services/{name}/exec"> }
  | { readonly oneOff: Parameters<"POST", "/services/{name}/run">; readonly command: string[]; readonly volumes: boolean };

interface Control {
  readonly started?: boolean;
  readonly waiting?: string;
  readonly exit?: number;
  readonly error?: string;
}

interface Listener {
  readonly onOpen: () => void;
  readonly onWaiting: (reason: string) => void;
  readonly onNotes: (notes: readonly string[]) => void;
  /** Called once. */
  readonly onEnd: (text: string, isFault: boolean) => void;
}

function frames(channel: number, data: Uint8Array): Uint8Array<ArrayBuffer>[] {
  const list: Uint8Array<ArrayBuffer>[] = [];
  for (let at = 0; at < data.length; at += PIECE) {
    const piece = data.subarray(at, at + PIECE);
    const frame = new Uint8Array(piece.length + 1);
    frame[0] = channel;
    frame.set(piece, 1);
    list.push(frame);
  }
  return list;
}

/** Creates the one-off container, if the target is one. */
async function socketUrl(target: Target, { rows, cols }: Terminal, { onNotes }: Listener): Promise<string> {
  if ("exec" in target) return urlOf("GET", "/services/{name}/exec", { ...target.exec, tty: true, stdin: true, rows, cols });

  const { command, volumes } = target;
  const { project, name, notes } = await send("POST", "/services/{name}/run", target.oneOff, { command, volumes, tty: true, stdin: true, rows, cols });
  onNotes(notes);
  return urlOf("GET", "/jobs/{name}/attach", { project, name });
}

function connect(terminal: Terminal, path: string, { onOpen, onWaiting, onEnd }: Listener, signal: AbortSignal): void {
  const url = new URL(path, location.href);
  url.protocol = url.protocol.replace("http", "ws");
  const socket = new WebSocket(url, "orca.exec.v1");
  socket.binaryType = "arraybuffer";

  /* Closing an open socket deletes the one-off container. */
  if (signal.aborted) {
    socket.onopen = () => { socket.close(); };
    return;
  }
  signal.addEventListener("abort", () => { socket.close(); });

  const encoder = new TextEncoder();
  const sendAll = (channel: number, text: string): void => {
    if (socket.readyState === WebSocket.OPEN) for (const frame of frames(channel, encoder.encode(text))) socket.send(frame);
  };
  const sendSize = (): void => { sendAll(CONTROL, JSON.stringify({ resize: [terminal.rows, terminal.cols] })); };
  const start = (): void => {
    terminal.onData((text) => { sendAll(INPUT, text); });
    terminal.onResize(sendSize);
    sendSize();
    onOpen();
    terminal.focus();
  };

  socket.onmessage = (event: MessageEvent<ArrayBuffer>) => {
    const data = new Uint8Array(event.data);
    if (data[0] !== CONTROL) {
      terminal.write(data.subarray(1));
      return;
    }
    const control = JSON.parse(new TextDecoder().decode(data.subarray(1))) as Control;
    if (control.started) start();
    else if (control.waiting) onWaiting(control.waiting);
    else if (control.error) onEnd(control.error, true);
    else if (control.exit !== undefined) onEnd(`The command exited with code ${control.exit}.`, control.exit !== 0);
  };
  socket.onclose = () => { onEnd("The connection was refused or lost.", true); };
}

/** Runs until the signal is aborted. */
export function openTerminal(box: HTMLElement, target: Target, listener: Listener, signal: AbortSignal): void {
  const terminal = new Terminal({ fontSize: 13, screenReaderMode: true });
  const fit = new FitAddon();
  let hasEnded = false;
  const onEnd = (text: string, isFault: boolean): void => {
    if (!hasEnded && !signal.aborted) listener.onEnd(text, isFault);
    hasEnded = true;
  };
  terminal.loadAddon(fit);
  permitStyles(signal);
  terminal.open(box);
  fit.fit();
  /* Tab belongs to the shell, so that Shift+Tab is the keyboard's way out. */
  terminal.attachCustomKeyEventHandler((event) => !(event.key === "Tab" && event.shiftKey));

  const resize = new ResizeObserver(() => { fit.fit(); });
  resize.observe(box);
  signal.addEventListener("abort", () => {
    resize.disconnect();
    terminal.dispose();
  });

  socketUrl(target, terminal, listener)
    .then((path) => { connect(terminal, path, { ...listener, onEnd }, signal); })
    .catch((error: unknown) => { onEnd(errorText(error), true); });
}
