/** Finds the route of an address. */
import { hasAllProjects, may } from "../api/session.js";
import { ROUTES, type Route, type Section } from "../routes.js";

export function nameOf(route: Route): string {
  return route.address.split("/")[0] ?? "";
}

export function isPermitted(route: Route): boolean {
  return may(route.role ?? "viewer") && (!route.allProjects || hasAllProjects());
}

export function pagesOf(section: Section): readonly Route[] {
  return ROUTES.filter((route) => route.section === section && isPermitted(route));
}

export function sectionOf(route: Route, parts: readonly string[]): Section | undefined {
  return route.under && parts.length ? findRoute(route.under, [])?.section : route.section;
}

export function findRoute(name: string, parts: readonly string[]): Route | undefined {
  return ROUTES.find((route) => {
    const [own, ...patterns] = route.address.split("/");
    return own === name && parts.length <= patterns.length && patterns.every((pattern, i) => pattern.endsWith("?") || (pattern.startsWith(":") ? parts[i] : pattern === parts[i]));
  });
}

/** Equal for addresses between which the page keeps its state. */
export function pageKey(route: Route, parts: readonly string[]): string {
  const patterns = route.address.split("/").slice(1);
  return JSON.stringify([route.address, ...parts.filter((_, i) => patterns[i] !== ":tab?")]);
}
