/** A terminal in a container: xterm.js over the exec protocol. */
import { FitAddon } from "@xterm/addon-fit";
import { Terminal } from "@xterm/xterm";
import { urlOf } from "../../api/client.js";
import type { Parameters } from "../../api/types.js";
import { permitStyles } from "../../ui/permitted_styles.js";

const INPUT = 0;
const CONTROL = 3;
const PIECE = 32768;

export type Target = Parameters<"GET", "/services/{name}/exec">;

interface Control {
  readonly exit?: number;
  readonly error?: string;
}

interface Listener {
  readonly onOpen: () => void;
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

/** Runs until the signal is aborted. */
export function openTerminal(box: HTMLElement, target: Target, { onOpen, onEnd }: Listener, signal: AbortSignal): void {
  const terminal = new Terminal({ fontSize: 13, screenReaderMode: true });
  const fit = new FitAddon();
  const encoder = new TextEncoder();
  let hasEnded = false;
  const end = (text: string, isFault: boolean): void => {
    if (!hasEnded && !signal.aborted) onEnd(text, isFault);
    hasEnded = true;
  };
  terminal.loadAddon(fit);
  permitStyles(signal);
  terminal.open(box);
  fit.fit();
  /* Tab belongs to the shell, so that Shift+Tab is the keyboard's way out. */
  terminal.attachCustomKeyEventHandler((event) => !(event.key === "Tab" && event.shiftKey));
  const url = new URL(urlOf("GET", "/services/{name}/exec", { ...target, tty: true, stdin: true, rows: terminal.rows, cols: terminal.cols }), location.href);
  url.protocol = url.protocol.replace("http", "ws");
  const socket = new WebSocket(url, "orca.exec.v1");
  socket.binaryType = "arraybuffer";
  const sendAll = (channel: number, text: string): void => {
    if (socket.readyState === WebSocket.OPEN) for (const frame of frames(channel, encoder.encode(text))) socket.send(frame);
  };
  socket.onopen = () => {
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
    if (control.error) end(control.error, true);
    else if (control.exit !== undefined) end(`The command exited with code ${control.exit}.`, control.exit !== 0);
  };
  socket.onclose = () => { end("The connection was refused or lost.", true); };
  terminal.onData((text) => { sendAll(INPUT, text); });
  terminal.onResize(({ rows, cols }) => { sendAll(CONTROL, JSON.stringify({ resize: [rows, cols] })); });
  const resize = new ResizeObserver(() => { fit.fit(); });
  resize.observe(box);
  signal.addEventListener("abort", () => {
    resize.disconnect();
    socket.close();
    terminal.dispose();
  });
}
