/** The types of the API. schema.d.ts is generated from openapi.json by `build --check`. */
import type { components, paths } from "./schema.js";

/** Every property is optional, at any depth. */
export type Sparse<T> = T extends readonly (infer Item)[] ? readonly Sparse<Item>[] : T extends object ? { readonly [K in keyof T]?: Sparse<T[K]> } : T;

/** A schema of openapi.json by its name, as in `Schema<"Service">`. */
export type Schema<Name extends keyof components["schemas"]> = components["schemas"][Name];
export type Session = Schema<"Session">;
export type Role = Session["role"];
/** A spec has only the keys that were written. */
export type ServiceSpec = Sparse<Schema<"ServiceSpec">>;
export type JobSpec = Sparse<Schema<"JobSpec">>;
/** Of a service or a job. */
export type Spec = ServiceSpec & Pick<JobSpec, "schedule" | "tz">;

export type Method = "GET" | "POST" | "PUT" | "DELETE";
type Routes = { [P in keyof paths as P extends `/api/v1${infer Rest}` ? Rest : never]: paths[P] };
type Operation<M extends Method, P extends keyof Routes> = Routes[P][Lowercase<M>];
type Query<O> = O extends { parameters: { query?: infer Q } } ? ([NonNullable<Q>] extends [never] ? unknown : Q) : unknown;

/** The paths below /api/v1 that have this method. */
export type Path<M extends Method> = { [P in keyof Routes]: Operation<M, P> extends { responses: object } ? P : never }[keyof Routes];
/** The {name} of a path, and its query. */
export type Parameters<M extends Method, P extends Path<M>> = (P extends `${string}{name}${string}` ? { name: string } : object) & Query<Operation<M, P>>;
export type Body<M extends Method, P extends Path<M>> = Operation<M, P> extends { requestBody: { content: { "application/json": infer B } } } ? Sparse<B> : never;
type Json<O, Status extends number> = O extends { responses: Record<Status, { content: { "application/json": infer A } }> } ? A : never;
export type Answer<M extends Method, P extends Path<M>> = Json<Operation<M, P>, 200> | Json<Operation<M, P>, 202>;
