/** Loads and shows the page of an address, or says why there is none. */
import type { ComponentType, VNode } from "preact";
import { useErrorBoundary, useLayoutEffect, useState } from "preact/hooks";
import { errorText } from "../api/client.js";
import { may } from "../api/session.js";
import type { Route } from "../routes.js";
import type { PageProps } from "../ui/address.js";
import { Empty, PageHeader } from "../ui/layout.js";
import { Loading } from "../ui/use_live.js";
import { isPermitted } from "./routing.js";

const loaded = new Map<Route, ComponentType<PageProps>>();
const home = <a class="button" href="#/">Go to the overview</a>;

export function NoPage(): VNode {
  return <><PageHeader title="Not found" /><Empty icon="search" title="This page does not exist" action={home} /></>;
}

export function Page({ route, parts, query }: PageProps & { readonly route: Route }): VNode {
  const [Component, setComponent] = useState(() => loaded.get(route));
  const [error, setError] = useState<unknown>();
  useErrorBoundary((cause: unknown) => {
    console.error(cause);
    setError(cause);
  });
  useLayoutEffect(() => {
    scrollTo(0, 0);
    if (loaded.has(route) || !isPermitted(route)) return;
    route.load().then((component) => {
      loaded.set(route, component);
      setComponent(() => component);
    }, setError);
  }, [route]);
  if (!isPermitted(route)) {
    const need = may(route.role ?? "viewer") ? "a token for all projects" : `the ${route.role ?? ""} role`;
    return <><PageHeader title={route.title} /><Empty icon="lock" title={`This page requires ${need}`} action={home} /></>;
  }
  if (error !== undefined) {
    return (
      <>
        <PageHeader title={route.title} />
        <Empty icon="alert" title="This page failed to load" action={<button type="button" onClick={() => { location.reload(); }}>Reload</button>}>
          The master may be unreachable, or orca was updated since you opened the page. {errorText(error)}
        </Empty>
      </>
    );
  }
  return Component ? <Component parts={parts} query={query} /> : <Loading />;
}
