/** Archives (POSIX ustar) of a few text files, for a build. */
import type { Texts } from "./draft.js";

const BLOCK = 512;

function header(path: string, size: number): Uint8Array<ArrayBuffer> {
  const block = new Uint8Array(BLOCK);
  const put = (at: number, text: string): void => { block.set(new TextEncoder().encode(text), at); };
  if (!/^[ -~]{1,99}$/.test(path)) throw new Error(`${path}: file names in a build must be at most 99 ASCII characters.`);
  put(0, path);
  put(100, ["0000644", "0000000", "0000000", size.toString(8).padStart(11, "0"), "00000000000", "        0"].join("\0"));
  put(257, ["ustar", "00"].join("\0"));
  put(148, `${block.reduce((sum, byte) => sum + byte, 0).toString(8).padStart(6, "0")}\0`);
  return block;
}

export function tar(files: Texts): Blob {
  const parts = Object.entries(files).flatMap(([path, text]) => {
    const content = new TextEncoder().encode(text);
    return [header(path, content.length), content, new Uint8Array((BLOCK - (content.length % BLOCK)) % BLOCK)];
  });
  return new Blob([...parts, new Uint8Array(2 * BLOCK)]);
}
