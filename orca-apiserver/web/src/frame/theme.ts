/** Light or dark: as the system, or as chosen in this browser. */
export type Theme = "system" | "light" | "dark";

const KEY = "orca-theme";

export function chosenTheme(): Theme {
  const theme = localStorage.getItem(KEY);
  return theme === "light" || theme === "dark" ? theme : "system";
}

const systemIsDark = matchMedia("(prefers-color-scheme: dark)");

/** Sets data-theme of the root element, and dispatches "theme" on the window for what draws on a canvas. */
export function applyTheme(): void {
  const theme = chosenTheme();
  document.documentElement.dataset["theme"] = theme === "system" ? (systemIsDark.matches ? "dark" : "light") : theme;
  dispatchEvent(new Event("theme"));
}

export function chooseTheme(theme: Theme): void {
  localStorage.setItem(KEY, theme);
  applyTheme();
}

systemIsDark.addEventListener("change", applyTheme);
