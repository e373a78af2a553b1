/** Links to the logs of a moment. */
import { address, serviceAddress, withQuery } from "./address.js";

interface Exit {
  /** "project/name". */
  readonly service: string;
  readonly instance: string;
  readonly time: string | null;
  readonly reason: string;
}

/** Selects the container that exited. The time is rounded up, so that all its output precedes `at`. */
export function exitQuery({ instance, time, reason }: Exit): { readonly instance: string; readonly container: string | undefined; readonly at: string | undefined } {
  return {
    instance: instance.slice(instance.lastIndexOf(".") + 1),
    container: /^container ([\w-]+): /.exec(reason)?.[1],
    at: time ? new Date(Date.parse(time) + 1).toISOString() : undefined,
  };
}

export function crashLogAddress(crash: Exit): string {
  return withQuery(serviceAddress(crash.service, "logs"), exitQuery(crash));
}

/** Also works for a job. */
export function eventLogAddress(event: Exit): string {
  return withQuery(address("logs", ...event.service.split("/")), exitQuery(event));
}

/** The times are Unix seconds. */
export function rangeLogAddress(service: string, since: number, until: number): string {
  return withQuery(serviceAddress(service, "logs"), { since: new Date(since * 1000).toISOString(), until: new Date(until * 1000).toISOString() });
}
