/** Shows the login or the frame, whichever the session asks for. */
import { render } from "preact";
import { ApiError, errorText } from "./api/client.js";
import { logInByLink, refreshSession, session, sessionEvents } from "./api/session.js";
import { Frame } from "./frame/frame.js";
import { Login } from "./frame/login.js";
import { applyTheme } from "./frame/theme.js";
import { notify } from "./ui/action.js";

/** `error` is why a login that began elsewhere has failed. */
function show(error?: unknown): void {
  const who = session();
  render(who ? <Frame key={JSON.stringify(who)} session={who} /> : <Login error={error} />, document.body);
}

/** False: the address is no link that logs in. Its code leaves the address and the history at once. */
function followLink(): boolean {
  const code = /^#login=(.*)$/.exec(location.hash)?.[1];
  if (code === undefined) return false;
  history.replaceState(null, "", "/");
  logInByLink(code).then(() => { show(); }, (error: unknown) => {
    show(error);
    if (session()) notify(`Your previous session is still active: ${errorText(error)}`, true);
  });
  return true;
}

/** The page that was open when the browser left for single sign-on. */
const RETURN_KEY = "orca-return";

applyTheme();
addEventListener("pagehide", () => { sessionStorage.setItem(RETURN_KEY, location.hash.startsWith("#/") ? location.hash : ""); });
addEventListener("hashchange", followLink);
sessionEvents.addEventListener("change", () => { show(); });
if (location.hash === "#signed-on") {
  /* Single sign-on has set the cookie, maybe for another person than the last. */
  history.replaceState(null, "", `/${sessionStorage.getItem(RETURN_KEY) ?? ""}`);
  refreshSession().then(() => { show(); }, show);
} else if (!followLink()) {
  show();
  /* Any other error is also that of the page's own requests, which show it. */
  if (session()) refreshSession().catch((error: unknown) => { if (!(error instanceof ApiError)) throw error; });
}
