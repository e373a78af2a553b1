/** A service with auth = "team" sends its visitors here. The page returns them with a login code. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { ApiError, send } from "../../api/client.js";
import { session } from "../../api/session.js";
import type { PageProps } from "../../ui/address.js";
import { PageHeader } from "../../ui/layout.js";
import { ErrorNotice, Notice } from "../../ui/notice.js";

let completedChallenge = "";

/** A challenge works once, but the page is mounted again if the session's permissions have changed since the last visit. */
function returnOnce(challenge: string, callback: string): void {
  if (completedChallenge === challenge) return;

  completedChallenge = challenge;
  location.replace(callback);
}

export function TeamLogin({ parts: [project = "", name = ""], query }: PageProps): VNode {
  const [error, setError] = useState<unknown>();
  const url = query.get("url");
  const challenge = query.get("challenge");

  useEffect(() => {
    setError(undefined);
    if (!url || !challenge) return;

    /* Only the API's URL is followed: it has checked the host. */
    send("POST", "/services/{name}/team-login", { project, name }, { url, challenge }).then((callback) => { returnOnce(challenge, callback.url); }, setError);
  }, [project, name, url, challenge]);

  const progress = url && challenge ? `Opening ${project}/${name}…` : "To log in to a service, open its URL.";
  return (
    <>
      <PageHeader title="Team login" description={error === undefined ? progress : undefined} />
      {error instanceof ApiError && error.status === 404
        ? <Notice tone="warning" title="You have no access to this service">You are logged in as {session()?.name}. Ask an admin for access to project {project} or, for a preview, its parent project. You can also log out and use another account.</Notice>
        : <ErrorNotice error={error} />}
    </>
  );
}
