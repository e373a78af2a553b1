/** Runs a command in an instance, by the exec route: it needs the role deployer, and is in the audit log. */
import { urlOf } from "../../api/client.js";

const STDOUT = 1;
const STDERR = 2;
const TIMEOUT_MS = 120000;

/** The command's standard output; rejects with its standard error if it fails. `instance` is its ID, "shop/db.3". */
export function runCommand(project: string, name: string, instance: string, words: readonly string[]): Promise<string> {
  const url = new URL(urlOf("GET", "/services/{name}/exec", { name, project, instance: instance.split(".").pop(), cmd: JSON.stringify(words) }), location.href);
  url.protocol = url.protocol.replace("http", "ws");
  return new Promise((resolve, reject) => {
    const socket = new WebSocket(url, "orca.exec.v1");
    const out = { text: "", decoder: new TextDecoder() };
    const errors = { text: "", decoder: new TextDecoder() };
    const timer = setTimeout(() => {
      reject(new Error(`${instance} did not respond in time.`));
      socket.close();
    }, TIMEOUT_MS);
    socket.binaryType = "arraybuffer";
    socket.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => {
      const bytes = new Uint8Array(data);
      const stream = bytes[0] === STDOUT ? out : bytes[0] === STDERR ? errors : undefined;
      if (stream) {
        stream.text += stream.decoder.decode(bytes.subarray(1), { stream: true });
        return;
      }
      const { exit, error } = JSON.parse(new TextDecoder().decode(bytes.subarray(1))) as { exit?: number; error?: string };
      if (exit === 0) resolve(out.text);
      else if (exit !== undefined || error) reject(new Error(error ?? (errors.text.trim() || out.text.trim() || `The command exited with code ${exit ?? ""}.`)));
    };
    socket.onclose = () => {
      clearTimeout(timer);
      reject(new Error(`The connection to ${instance} closed before the command finished.`));
    };
  });
}
