/** xterm.js creates <style> elements and style attributes, which the page's Content-Security-Policy refuses. It permits the same rules as adopted
 * style sheets and as properties, so that is what they become until the signal is aborted. */
const create = (name: string): HTMLElement => Document.prototype.createElement.call(document, name);

function styleElement(signal: AbortSignal): HTMLElement {
  const sheet = new CSSStyleSheet();
  const element = create("template");
  document.adoptedStyleSheets.push(sheet);
  signal.addEventListener("abort", () => { document.adoptedStyleSheets = document.adoptedStyleSheets.filter((one) => one !== sheet); });
  Object.defineProperty(element, "textContent", { set: (text: string) => { sheet.replaceSync(text); } });
  return element;
}

function styledElement(name: string): HTMLElement {
  const element = create(name);
  element.setAttribute = (key: string, value: string): void => {
    if (key === "style") element.style.cssText = value;
    else Element.prototype.setAttribute.call(element, key, value);
  };
  return element;
}

export function permitStyles(signal: AbortSignal): void {
  Object.defineProperty(document, "createElement", { configurable: true, value: (name: string) => (name === "style" ? styleElement(signal) : styledElement(name)) });
  signal.addEventListener("abort", () => { Reflect.deleteProperty(document, "createElement"); });
}
