/** A shell in a container: xterm.js over the exec protocol. */
import { FitAddon } from "@xterm/addon-fit";
import { Terminal } from "@xterm/xterm";
import { pathOf } from "./api.js";
import { h } from "./dom.js";
import { address, type Place, type View } from "./page.js";
import { permitStyles } from "../ui/permitted_styles.js";

const INPUT = 0;
const CONTROL = 3;
const PIECE = 32768;

interface Control { readonly exit?: number; readonly error?: string }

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

// eslint-disable-next-line @typescript-eslint/require-await
export async function shellPage({ parts, query, signal }: Place): Promise<View> {
  const [project = "", name = ""] = parts;
  const instance = query.get("instance") ?? "";
  const box = h("div", { class: "shell" });
  const state = h("span", { class: "dim", role: "status" }, "connecting");
  const terminal = new Terminal({ fontSize: 13, screenReaderMode: true });
  const fit = new FitAddon();
  const encoder = new TextEncoder();
  terminal.loadAddon(fit);

  const connect = (): void => {
    if (signal.aborted) return;
    permitStyles(signal);
    terminal.open(box);
    fit.fit();
    const parameters = new URLSearchParams({ cmd: "sh", tty: "true", stdin: "true", rows: String(terminal.rows), cols: String(terminal.cols) });
    if (instance) parameters.set("instance", instance);
    const url = new URL(`/api/v1${pathOf("services", project, name, `/exec?${parameters.toString()}`)}`, location.href);
    url.protocol = url.protocol.replace("http", "ws");
    const socket = new WebSocket(url, "orca.exec.v1");
    socket.binaryType = "arraybuffer";
    const sendAll = (channel: number, text: string): void => {
      if (socket.readyState === WebSocket.OPEN) for (const frame of frames(channel, encoder.encode(text))) socket.send(frame);
    };
    socket.onopen = () => { state.textContent = "connected"; terminal.focus(); };
    socket.onmessage = (event: MessageEvent<ArrayBuffer>) => {
      const data = new Uint8Array(event.data);
      if (data[0] !== CONTROL) {
        terminal.write(data.subarray(1));
        return;
      }
      const control = JSON.parse(new TextDecoder().decode(data.subarray(1))) as Control;
      if (control.exit !== undefined) state.textContent = `ended with exit code ${control.exit}`;
      if (control.error) state.textContent = control.error;
    };
    socket.onclose = () => { if (state.textContent === "connected" || state.textContent === "connecting") state.textContent = "The connection was refused or lost."; };
    terminal.onData((text) => { sendAll(INPUT, text); });
    terminal.onResize(({ rows, cols }) => { sendAll(CONTROL, JSON.stringify({ resize: [rows, cols] })); });
    const resize = new ResizeObserver(() => { fit.fit(); });
    resize.observe(box);
    signal.addEventListener("abort", () => { resize.disconnect(); socket.close(); terminal.dispose(); });
  };
  setTimeout(connect, 0); /* the terminal measures its box, which is shown when this function has returned */
  return { title: `Shell in ${project}/${name}${instance && `.${instance}`}`, content: [h("p", { class: "bar" }, h("a", { href: address("service", project, name) }, `${project}/${name}`), state), box] };
}
