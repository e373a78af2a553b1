/** Shows the login or the frame, whichever the session asks for. */
import { render } from "preact";
import { ApiError, errorText } from "./api/client.js";
import { logInByLink, refreshSession, session, sessionEvents } from "./api/session.js";
import { Frame } from "./frame/frame.js";
import { applyTheme } from "./frame/theme.js";
import { Invitation } from "./login/invitation.js";
import { Login } from "./login/login.js";
import { notify } from "./ui/action.js";

let invitation: string | undefined;

function closeInvitation(): void {
  invitation = undefined;
  history.replaceState(null, "", "/");
  show();
}

/** `error` is why a login that began elsewhere has failed. */
function show(error?: unknown): void {
  if (invitation !== undefined) {
    render(<Invitation key={invitation} invitation={invitation} onDone={closeInvitation} />, document.body);
    return;
  }

  const who = session();
  render(who ? <Frame key={JSON.stringify(who)} session={who} /> : <Login error={error} />, document.body);
}

/** False: the URL is neither an invitation nor a login link. A login code is removed from the URL and the history immediately. */
function followLink(): boolean {
  const invited = /^#invite=(.*)$/.exec(location.hash)?.[1];
  if (invited !== invitation) {
    invitation = invited;
    show();
  }
  if (invited !== undefined) return true;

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
