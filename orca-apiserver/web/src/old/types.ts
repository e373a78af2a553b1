/** What the API answers with: the parts of /api/v1/openapi.json that the page shows. */
export type Role = "viewer" | "deployer" | "admin";

export interface Session {
  readonly name: string;
  readonly role: Role;
  readonly projects: readonly string[];
}

export interface Service {
  readonly project: string;
  readonly name: string;
  readonly status: string;
  readonly replicas: number;
  readonly ready_replicas: number;
  readonly image: string;
  readonly domain: string;
  readonly revision: number;
  readonly nodes: readonly string[];
  readonly cpu: number;
  readonly memory: number;
  readonly last_error: string;
}

export interface Run {
  readonly run: number | null;
  readonly state: string;
  readonly by: string;
  readonly started: string | null;
  readonly ended: string | null;
  readonly exit_code: number | null;
  readonly reason: string;
  readonly node: string;
}

export interface Job {
  readonly project: string;
  readonly name: string;
  readonly status: string;
  readonly stopped: boolean;
  readonly schedule: string;
  readonly next: string | null;
  readonly last_success: string | null;
  readonly error: string;
  readonly runs: readonly Run[];
}

export interface Status {
  readonly services: readonly Service[];
  readonly jobs: readonly Job[];
  readonly problems: readonly string[];
  readonly well: boolean;
  readonly summary: string;
  readonly reasons: readonly string[];
}

export interface Instance {
  readonly id: string;
  readonly state: string;
  readonly ready: boolean;
  readonly reason: string;
  readonly restarts: number;
  readonly node: string;
  readonly revision: number;
  readonly started: string | null;
  readonly cpu: number;
  readonly memory: number;
}

export interface Revision {
  readonly number: number;
  readonly created: string | null;
  readonly created_by: string;
  readonly image: string;
  readonly current: boolean;
  readonly state: string;
  readonly changes?: string;
}

export interface ServiceDetail {
  readonly service: Service & { readonly stopped: boolean };
  readonly spec: Readonly<Record<string, unknown>>;
  readonly instances: readonly Instance[];
  readonly rollout: { readonly state: string; readonly phase: string; readonly reason: string; readonly revision: number } | null;
}

export interface ClusterNode {
  readonly name: string;
  readonly address: string;
  readonly role: string;
  readonly state: string;
  readonly reason: string;
  readonly capacity: { readonly cpu: number; readonly memory: number };
  readonly used: { readonly cpu: number; readonly memory: number };
  readonly version: string;
}

export interface Top {
  readonly time: string;
  readonly services: readonly {
    readonly service: string;
    readonly cpu: number;
    readonly memory: number;
    readonly requests_rate: number | null;
    readonly errors_rate: number | null;
    readonly instances: readonly { readonly id: string; readonly node: string; readonly state: string; readonly cpu: number; readonly memory: number }[];
  }[];
}

export interface ClusterEvent {
  readonly time: string;
  readonly kind: string;
  readonly project: string;
  readonly service: string;
  readonly instance: string;
  readonly node: string;
  readonly message: string;
  readonly severity: string;
  readonly actor: string;
}

export interface Plan {
  readonly changes: readonly { readonly service: string; readonly action: string; readonly diff?: string }[];
  readonly warnings: readonly string[];
  readonly steps: readonly { readonly action: string; readonly instance: string; readonly node: string; readonly reason: string }[] | null;
  readonly steps_missing: string;
}
