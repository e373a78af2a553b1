# The bodies and responses of the REST API. routes.c refers to them by name, and openapi.c publishes them as /api/v1/openapi.json.
#
# `schemas` are JSON Schema 2020-12. ServiceSpec, JobSpec and ClusterSpec are generated from common/spec/keys/.
# In a response, list the fields that are always present in `required`. Do not set `additionalProperties: false` there, because clients must
# accept new fields. The tests reject undeclared fields regardless.

# Targets of YAML aliases; not published.
shared:
  time: &time {type: [string, "null"], format: date-time}
  strings: &strings {type: array, items: {type: string}}
  failed_checks: &failed_checks
    type: array
    items:
      type: object
      required: [name, reason]
      properties:
        name: {type: string}
        reason: {type: string}
  failed_build: &failed_build
    type: [object, "null"]
    required: [service, number, commit, subject, time, summary, error]
    properties:
      service: {type: string}
      number: {type: integer}
      commit: {type: string}
      subject: {type: string}
      time: *time
      summary: {type: string}
      error: {type: string}
  last_end: &last_end
    type: [object, "null"]
    required: [by, time, exit_code, oom_killed, lines]
    properties:
      by: {type: string}
      time: *time
      exit_code: {type: [integer, "null"]}
      oom_killed: {type: boolean}
      lines: *strings
  backup_health: &backup_health
    type: [object, "null"]
    required: [last, error, proven, proven_depth, proof_error]
    properties:
      last: *time
      error: {type: string}
      proven: *time
      proven_depth: {type: string}
      proof_error: {type: string}
  last_backup: &last_backup
    type: [object, "null"]
    required: [id, time, by_command, only_on_node]
    properties:
      id: {type: string}
      time: *time
      by_command: {type: boolean}
      only_on_node: {type: boolean}
  standby: &standby
    type: [object, "null"]
    required: [interval_ms, node, time, age_ms, copying, error, problem, pause_ms, bytes, with, without]
    properties:
      interval_ms: {type: integer}
      node: {type: string}
      time: *time
      age_ms: {type: [integer, "null"]}
      copying: {type: boolean}
      error: {type: string}
      problem: {type: string}
      pause_ms: {type: integer}
      bytes: {type: integer}
      with: *strings
      without: *strings
  volume_operation: &volume_operation
    type: [object, "null"]
    required: [id, kind, phase, node, by, backup, requested, ended, error]
    properties:
      id: {type: string}
      kind: {type: string}
      phase: {type: string}
      node: {type: string}
      by: {type: string}
      backup: {type: string}
      requested: *time
      ended: *time
      error: {type: string}
  seed_paths: &seed_paths
    type: object
    required: [count, files]
    properties:
      count: {type: integer}
      files:
        type: array
        items:
          type: object
          required: [path]
          properties:
            path: {type: string}
            reason: {type: string}
  node_keys: &node_keys
    type: object
    properties:
      agent: {type: string}
      proxy: {type: string}
      keeper: {type: string}
      scheduler: {type: string}
      apiserver: {type: string}
      store: {type: string}
  service_properties: &service_properties
    project: {type: string}
    name: {type: string}
    status:
      type: string
      enum: [running, deploying, pending, degraded, crashing, failed, rolling_back, rolled_back, canary, stopping, stopped, paused, asleep, completed]
    completed_replicas: {type: integer}
    commit: {type: string, description: The commit that the image was built from}
    subject: {type: string}
    inherit: {type: string, description: The service whose image and environment it uses}
    replicas: {type: integer}
    running_replicas: {type: integer}
    ready_replicas: {type: integer}
    image: {type: string}
    domain: {type: string}
    revision: {type: integer}
    members:
      type: array
      items:
        type: object
        required: [member, name, node, state, ready]
        properties:
          member: {type: integer}
          name: {type: string}
          node: {type: string}
          state: {type: string}
          ready: {type: boolean}
    nodes: *strings
    cpu: {type: number}
    memory: {type: integer}
    last_error: {type: string}
    secrets_newer: {type: boolean}
    failed_build: *failed_build
    urls: *strings
    depends_on: *strings
    wanted_revision: {type: integer}
    generation: {type: integer}
    stopped: {type: boolean}
    created: *time
    updated: *time
    backup: *backup_health
  run_properties: &run_properties
    job: {type: string}
    run: {type: [integer, "null"]}
    state: {type: string, enum: [pending, running, succeeded, failed, timed_out, skipped, stopped, forgotten]}
    revision: {type: integer}
    by: {type: string}
    scheduled: *time
    started: *time
    ended: *time
    next_try: *time
    attempts: {type: integer}
    exit_code: {type: [integer, "null"]}
    reason: {type: string}
    node: {type: string}
    instance: {type: string}
    log: {type: string}
  masters_with_keys: &masters_with_keys
    type: array
    items:
      type: object
      required: [name, address, key, store_key]
      properties:
        name: {type: string}
        address: {type: string}
        key: {type: string}
        store_key: {type: string}
  ports: &ports
    type: object
    required: [api, gateway, store, raft]
    properties:
      api: {type: integer}
      gateway: {type: integer}
      store: {type: integer}
      raft: {type: integer}

schemas:
  Error:
    type: object
    required: [error, code]
    properties:
      error: {type: string}
      code: {type: string}
      details:
        type: array
        items:
          type: object
          required: [path, message]
          properties:
            path: {type: string}
            message: {type: string}

  Health:
    type: object
    required: [status, version]
    properties:
      status: {type: string, enum: [ok, unavailable]}
      version: {type: string}
      single_sign_on: {type: boolean}
      users: {type: boolean, description: Present if a user can log in}
      error: {type: string}
      code: {type: string}

  Session:
    type: object
    required: [name, role, projects]
    properties:
      name: {type: string}
      role: {type: string, enum: [admin, deployer, viewer]}
      projects: *strings
      user: {type: boolean, description: Present if a user logged in with account credentials}
      personal_token: {type: string, description: Name of the personal token that authenticated the request}

  SessionLink:
    type: object
    required: [code, url, expires]
    properties:
      code: {type: string}
      url: {type: string}
      expires: *time

  SessionEnd:
    type: object
    required: [ended]
    properties:
      ended: {type: boolean}

  TeamLogin:
    type: object
    required: [url, challenge]
    properties:
      url: {type: string}
      challenge: {type: string}

  TeamLoginCallback:
    type: object
    required: [url]
    properties:
      url: {type: string}

  Document:
    type: object
    required: [openapi, info, security, paths, components]
    properties:
      openapi: {type: string}
      info:
        type: object
        required: [title, version]
        properties:
          title: {type: string}
          version: {type: string}
      security: {type: array, items: {type: object, additionalProperties: *strings}}
      paths: {type: object, additionalProperties: true}
      components:
        type: object
        required: [securitySchemes, schemas]
        properties:
          securitySchemes: {type: object, additionalProperties: true}
          schemas: {type: object, additionalProperties: true}

  Deploy:
    type: object
    properties:
      services: {type: array, items: {$ref: "#/components/schemas/ServiceSpec"}}
      jobs: {type: array, items: {$ref: "#/components/schemas/JobSpec"}}
      cluster: {$ref: "#/components/schemas/ClusterSpec"}
      files_ahead: {type: boolean}
      encrypted_secrets: {type: object, additionalProperties: {type: string}, description: Only for rehearsals}
      commands:
        type: array
        items:
          type: object
          required: [id]
          additionalProperties: false
          properties:
            id: {type: string}
            sync: {type: boolean}
            restart: {type: string}
            reboot: {type: string}
      inactive: {type: object, additionalProperties: *strings}
      compose: {$ref: "#/components/schemas/ComposeProject"}
      secrets: {type: object, additionalProperties: {type: object, additionalProperties: {type: string}}}
      initial_secrets: {type: object, additionalProperties: {type: object, additionalProperties: {type: string}}}
      files: {type: object, additionalProperties: {type: string, contentEncoding: base64}}

  ComposeProject:
    type: object
    properties:
      project: {type: string}
      files:
        type: object
        additionalProperties:
          oneOf:
            - {type: string}
            - type: object
              properties:
                base64: {type: string}
                executable: {type: boolean}
      compose_files: *strings
      environment: {type: object, additionalProperties: {type: string}}
      profiles: *strings

  Plan:
    type: object
    required: [deployed, unchanged, removed, errors, warnings, dry_run, cluster_changed, changes, outdated]
    properties:
      deployed: *strings
      unchanged: *strings
      removed: *strings
      leaving: *strings
      errors: *strings
      warnings: *strings
      dry_run: {type: boolean}
      cluster_changed: {type: boolean}
      cluster_diff: {type: string}
      kept_builds: {type: object, additionalProperties: {anyOf: [{$ref: "#/components/schemas/ServiceSpec"}, {$ref: "#/components/schemas/JobSpec"}]}}
      cluster_kept: *strings
      commands:
        type: array
        items:
          type: object
          required: [id, project, action, target, new]
          properties:
            id: {type: string}
            project: {type: string}
            action: {type: string, enum: [sync, restart, reboot]}
            target: {type: string}
            new: {type: boolean}
      changes: {type: array, items: {$ref: "#/components/schemas/PlannedChange"}}
      steps: {type: [array, "null"], items: {$ref: "#/components/schemas/Step"}}
      steps_missing: {type: string}
      deploy: {type: string}
      outdated: *strings

  PlannedChange:
    type: object
    required: [service, job, action]
    properties:
      service: {type: string}
      job: {type: boolean}
      runs: {type: boolean}
      action: {type: string, enum: [create, update, retry, scale, start, remove]}
      revision: {type: integer}
      replicas: {type: integer}
      stop_first: {type: boolean}
      release: {type: boolean}
      diff: {type: string}

  Step:
    type: object
    required: [action, instance, node, from, reason, revision, verdicts]
    properties:
      action: {type: string, enum: [create, stop, move, wait, blocked, more]}
      instance: {type: string}
      node: {type: string}
      from: {type: string}
      reason: {type: string}
      revision: {type: integer}
      verdicts: {type: array, items: {$ref: "#/components/schemas/Verdict"}}

  Steps:
    type: object
    required: [steps, steps_missing]
    properties:
      steps: {type: [array, "null"], items: {$ref: "#/components/schemas/Step"}}
      steps_missing: {type: string}

  WhatIf:
    type: object
    required: [steps, steps_missing]
    properties:
      steps: {type: [array, "null"], items: {$ref: "#/components/schemas/Step"}}
      steps_missing: {type: string}
      impact:
        type: array
        items:
          type: object
          required: [service, kind, away, loses, loses_ms, command]
          properties:
            service: {type: string}
            kind: {type: string}
            away: {type: string}
            loses: {type: string}
            loses_ms: {type: [integer, "null"]}
            command: {type: string}
      impact_note: {type: string}

  DeployRecord:
    type: object
    required: [id, kind, by, commit, subject, atomic, cluster_changed, state, result, reason, started, ended, services, requests, failed_requests]
    properties:
      id: {type: string}
      kind: {type: string}
      by: {type: string}
      commit: {type: string}
      subject: {type: string}
      atomic: {type: boolean}
      cluster_changed: {type: boolean}
      state: {type: string, enum: [running, returning, ended]}
      result: {$ref: "#/components/schemas/DeployResult"}
      reason: {type: string}
      started: *time
      ended: *time
      services:
        type: array
        items:
          type: object
          required: [service, job, action, revision, changes, result, state, reason, returned, notes, requests, failed_requests]
          properties:
            service: {type: string}
            job: {type: boolean}
            action: {type: string}
            revision: {type: integer}
            changes: {type: string}
            result: {$ref: "#/components/schemas/DeployResult"}
            state: {type: string}
            reason: {type: string}
            returned: {type: boolean}
            notes: *strings
            requests: {type: integer}
            failed_requests: {type: integer}
            checkpoint: {type: string}
      requests: {type: integer}
      failed_requests: {type: integer}

  DeployResult: {type: [string, "null"], enum: [succeeded, failed, blocked, superseded, returned, null]}

  DeployRecords:
    type: object
    required: [deploys, kept_per_project, kept_days]
    properties:
      deploys: {type: array, items: {$ref: "#/components/schemas/DeployRecord"}}
      kept_per_project: {type: integer}
      kept_days: {type: integer}

  Verdict:
    type: object
    required: [node, chosen, fits, reason]
    properties:
      node: {type: string}
      chosen: {type: boolean}
      fits: {type: boolean}
      reason: {type: string}

  Service:
    type: object
    required: [project, name, status, completed_replicas, replicas, running_replicas, ready_replicas, image, domain, revision, nodes, cpu, memory,
               last_error, secrets_newer, urls, depends_on, backup]
    properties: *service_properties

  InspectedService:
    type: object
    required: [project, name, status, completed_replicas, replicas, running_replicas, ready_replicas, image, domain, revision, nodes, cpu, memory,
               last_error, secrets_newer, wanted_revision, generation, stopped, created, updated, backup]
    properties: *service_properties

  Status:
    type: object
    required: [services, jobs, problems, well, summary, reasons]
    properties:
      services: {type: array, items: {$ref: "#/components/schemas/Service"}}
      jobs: {type: array, items: {$ref: "#/components/schemas/Job"}}
      problems: *strings
      backup: *backup_health
      well: {type: boolean}
      summary: {type: string}
      reasons: *strings

  Revision:
    type: object
    required: [number, created, created_by, source, image, resolved, rollout, current, stable, state]
    properties:
      number: {type: integer}
      created: *time
      created_by: {type: string}
      source: {type: string}
      image: {type: string}
      commit: {type: string, description: The commit that the image was built from}
      subject: {type: string}
      resolved: {type: string}
      rollout:
        type: [object, "null"]
        required: [requests, failed]
        properties:
          requests: {type: integer}
          failed: {type: integer}
      current: {type: boolean}
      stable: {type: boolean}
      state: {type: string}
      changes: {type: string}

  History:
    type: object
    required: [revisions]
    properties:
      revisions: {type: array, items: {$ref: "#/components/schemas/Revision"}}
      revision:
        type: object
        required: [compared_with, diff, output, spec]
        properties:
          compared_with: {type: integer}
          diff: {type: string}
          output: *strings
          spec: {anyOf: [{$ref: "#/components/schemas/ServiceSpec"}, {type: "null"}]}

  Sidecar:
    type: object
    required: [name, state, restarts, reason, last_end]
    properties:
      name: {type: string}
      state: {type: string}
      restarts: {type: integer}
      reason: {type: string}
      last_end: {type: string}

  Instance:
    type: object
    required: [roles, id, state, ready, reason, restarts, exit_code, oom_killed, node, address, container_id, revision, epoch, created, started,
               next_try, progress, cpu, memory]
    properties:
      member: {type: integer}
      roles: *strings
      failed_checks: *failed_checks
      containers: {type: array, items: {$ref: "#/components/schemas/Sidecar"}}
      id: {type: string}
      state: {type: string}
      ready: {type: boolean}
      reason: {type: string}
      restarts: {type: integer}
      exit_code: {type: [integer, "null"]}
      oom_killed: {type: boolean}
      node: {type: string}
      address: {type: string}
      container_id: {type: string}
      revision: {type: integer}
      epoch: {type: integer}
      created: *time
      started: *time
      next_try: *time
      progress: {type: string}
      cpu: {type: number}
      memory: {type: integer}

  ServiceDetail:
    type: object
    required: [etag, service, engine, spec, revisions, instances, addresses, rollout]
    properties:
      etag: {type: string}
      service: {$ref: "#/components/schemas/InspectedService"}
      engine: {type: string}
      connection:
        type: [object, "null"]
        required: [variable, url]
        properties:
          variable: {type: string}
          url: {type: string}
      spec: {anyOf: [{$ref: "#/components/schemas/ServiceSpec"}, {type: "null"}]}
      revisions: {type: array, items: {$ref: "#/components/schemas/Revision"}}
      instances: {type: array, items: {$ref: "#/components/schemas/Instance"}}
      addresses: *strings
      rollout:
        type: [object, "null"]
        required: [state, revision, stable_revision, phase, reason, started, updated]
        properties:
          state: {type: string}
          revision: {type: integer}
          stable_revision: {type: integer}
          phase: {type: string}
          reason: {type: string}
          member_wait: {type: string}
          started: *time
          updated: *time

  Explanation:
    type: object
    required: [service, status, replicas, ready_replicas, last_error, rollout, scaling, depends_on, route, no_route, instances]
    properties:
      service: {type: string}
      status: {type: string}
      replicas: {type: integer}
      ready_replicas: {type: integer}
      last_error: {type: string}
      rollout:
        type: [object, "null"]
        required: [state, revision, stable_revision, phase, reason, output]
        properties:
          state: {type: string}
          revision: {type: integer}
          stable_revision: {type: integer}
          phase: {type: string}
          member_wait: {type: string}
          reason: {type: string}
          output: *strings
      scaling:
        type: [object, "null"]
        required: [mode, reason, changed]
        properties:
          mode: {type: string}
          min: {type: integer}
          max: {type: integer}
          reason: {type: string}
          changed: *time
      depends_on:
        type: array
        items:
          type: object
          required: [service, until, satisfied, reason]
          properties:
            service: {type: string}
            until: {type: string}
            satisfied: {type: boolean}
            reason: {type: string}
      route:
        type: [object, "null"]
        required: [domains, paths, endpoints, version, proxies]
        properties:
          domains: *strings
          paths: *strings
          endpoints: {type: integer}
          version: {type: integer}
          node_port: {type: integer}
          node_ports: *strings
          order: *strings
          proxies:
            type: array
            items:
              type: object
              required: [node, connected, up_to_date, fault]
              properties:
                node: {type: string}
                connected: {type: boolean}
                up_to_date: {type: boolean}
                fault: {type: string}
      no_route: {type: string}
      instances:
        type: array
        items:
          type: object
          required: [id, node, state, ready, reason, receives, receives_not, roles, revision, restarts, since, next_try, progress, last_end, verdicts]
          properties:
            id: {type: string}
            node: {type: string}
            state: {type: string}
            ready: {type: boolean}
            reason: {type: string}
            receives: {type: boolean}
            receives_not: {type: string}
            last_resort: {type: boolean}
            member: {type: integer}
            roles: *strings
            failed_checks: *failed_checks
            revision: {type: integer}
            restarts: {type: integer}
            since: *time
            next_try: *time
            progress: {type: string}
            last_end: *last_end
            containers: {type: array, items: {$ref: "#/components/schemas/Sidecar"}}
            verdicts: {type: array, items: {$ref: "#/components/schemas/Verdict"}}

  Top:
    type: object
    required: [time, services, nodes]
    properties:
      time: *time
      services:
        type: array
        items:
          type: object
          required: [service, instances, cpu, cpu_limit, memory, memory_limit, net_rx_rate, net_tx_rate, requests_rate, errors_rate, errors_4xx_rate,
                     p50_ms, p99_ms, proposal]
          properties:
            service: {type: string}
            instances:
              type: array
              items:
                type: object
                required: [id, node, state, cpu, cpu_limit, memory, memory_limit, pids, net_rx_rate, net_tx_rate]
                properties:
                  id: {type: string}
                  node: {type: string}
                  state: {type: string}
                  cpu: {type: number}
                  cpu_limit: {type: number}
                  memory: {type: integer}
                  memory_limit: {type: integer}
                  pids: {type: integer}
                  net_rx_rate: {type: [integer, "null"]}
                  net_tx_rate: {type: [integer, "null"]}
            cpu: {type: number}
            cpu_limit: {type: number}
            memory: {type: integer}
            memory_limit: {type: integer}
            net_rx_rate: {type: [integer, "null"]}
            net_tx_rate: {type: [integer, "null"]}
            requests_rate: {type: [number, "null"]}
            errors_rate: {type: [number, "null"]}
            errors_4xx_rate: {type: [number, "null"]}
            p50_ms: {type: [number, "null"]}
            p99_ms: {type: [number, "null"]}
            proposal:
              type: [object, "null"]
              required: [since, memory_peak, memory, cpu_peak, cpu]
              properties:
                since: *time
                memory_peak: {type: integer}
                memory: {type: integer}
                cpu_peak: {type: number}
                cpu: {type: number}
      nodes:
        type: array
        items:
          type: object
          required: [name, cpu, cpu_limit, memory, memory_limit]
          properties:
            name: {type: string}
            cpu: {type: number}
            cpu_limit: {type: number}
            memory: {type: integer}
            memory_limit: {type: integer}

  Finding:
    type: object
    required: [check, level, text, advice]
    properties:
      check: {type: string}
      level: {type: string, enum: [well, warning, wrong]}
      text: {type: string}
      advice: {type: string}

  Doctor:
    type: object
    required: [master, findings, nodes, well, warnings, wrong]
    properties:
      master: {type: string}
      findings: {type: array, items: {$ref: "#/components/schemas/Finding"}}
      nodes:
        type: array
        items:
          type: object
          required: [node, findings]
          properties:
            node: {type: string}
            findings: {type: array, items: {$ref: "#/components/schemas/Finding"}}
      well: {type: integer}
      warnings: {type: integer}
      wrong: {type: integer}

  Scale:
    type: object
    required: [replicas]
    additionalProperties: false
    properties:
      replicas: {type: integer, minimum: 0, maximum: 10000}

  Done:
    type: object
    required: [service, changed, revision, replicas]
    properties:
      service: {type: string}
      changed: {type: boolean}
      revision: {type: integer}
      replicas: {type: integer}
      note: {type: string}
      deploy: {type: string}

  Stopped:
    type: object
    properties:
      stopped: *strings
      removed: *strings
      disconnected: {type: boolean, description: "The project's repository was disconnected."}

  Event:
    type: object
    required: [revision, time, kind, project, service, instance, node, message, severity, actor]
    properties:
      revision: {type: integer}
      time: *time
      kind: {type: string}
      project: {type: string}
      service: {type: string}
      instance: {type: string}
      node: {type: string}
      message: {type: string}
      severity: {type: string}
      actor: {type: string}

  Events:
    type: object
    required: [events, revision, trimmed, oldest, oldest_time]
    properties:
      events: {type: array, items: {$ref: "#/components/schemas/Event"}}
      revision: {type: integer}
      trimmed: {type: boolean}
      oldest: {type: [integer, "null"]}
      oldest_time: *time

  Cluster:
    type: object
    required: [id, name, domain, version, node, started, masters, scheduler, store, nodes, services, instances, assistant]
    properties:
      id: {type: string}
      name: {type: string}
      domain: {type: string}
      version: {type: string}
      node: {type: string}
      started: *time
      masters:
        type: array
        items:
          type: object
          required: [name, address]
          properties:
            name: {type: string}
            address: {type: string}
      scheduler:
        type: [object, "null"]
        required: [node, since]
        properties:
          node: {type: string}
          since: *time
      store:
        type: object
        required: [reachable, seen_revision, fault]
        properties:
          reachable: {type: boolean}
          seen_revision: {type: integer}
          node: {type: string}
          version: {type: string}
          backend: {type: string}
          leader: {type: string}
          term: {type: integer}
          revision: {type: integer}
          commit_index: {type: integer}
          applied_index: {type: integer}
          compact_revision: {type: integer}
          keys: {type: integer}
          db_size: {type: integer}
          db_used: {type: integer}
          log_size: {type: integer}
          watchers: {type: integer}
          fault: {type: string}
      nodes: {type: integer}
      services: {type: integer}
      instances: {type: integer}
      assistant: {type: boolean}

  Node:
    type: object
    required: [name, address, role, state, reason, since, problems, labels, capacity, used, instances, version, docker_version, kernel, suspected,
               needs_reboot, packages, arch]
    properties:
      name: {type: string}
      address: {type: string}
      role: {type: string}
      state: {type: string, enum: [ready, degraded, draining, unreachable]}
      reason: {type: string}
      since: *time
      problems:
        type: array
        items:
          type: object
          required: [check, text, remedy]
          properties:
            check: {type: string}
            text: {type: string}
            remedy: {type: string}
      labels: {type: object, additionalProperties: {type: string}}
      capacity:
        type: object
        required: [cpu, memory, pids]
        properties:
          cpu: {type: number}
          memory: {type: integer}
          pids: {type: integer}
      used:
        type: object
        required: [cpu, memory]
        properties:
          cpu: {type: number}
          memory: {type: integer}
      instances: {type: integer}
      version: {type: string}
      docker_version: {type: string}
      kernel: {type: string}
      suspected: {type: boolean}
      needs_reboot: {type: boolean}
      packages: {type: string}
      reboot:
        type: object
        required: [state, work, version, requested, by, waits_for, error]
        properties:
          state: {type: string}
          work: {type: string}
          version: {type: string}
          requested: *time
          by: {type: string}
          waits_for: {type: string}
          error: {type: string}
      arch: {type: string}

  FieldOrigin:
    type: object
    required: [field, value, replaced, by, source, edit]
    properties:
      field: {type: string}
      value: {type: string}
      replaced: *strings
      by: {type: string}
      source: {type: string}
      edit: {type: boolean}

  Export:
    type: object
    required: [services]
    properties:
      services:
        type: array
        items:
          type: object
          required: [service, job, rolled_back, stopped, scaled, spec, origins]
          properties:
            service: {type: string}
            job: {type: boolean}
            rolled_back: {type: boolean}
            stopped: {type: boolean}
            scaled: {type: boolean}
            from_repository: {type: boolean, description: "It is deployed from the project's connected repository."}
            spec: {anyOf: [{$ref: "#/components/schemas/ServiceSpec"}, {$ref: "#/components/schemas/JobSpec"}]}
            origins: {type: array, items: {$ref: "#/components/schemas/FieldOrigin"}}

  RemovedServices:
    type: object
    required: [removed]
    properties:
      removed:
        type: array
        items:
          type: object
          required: [project, name, removed, spec]
          properties:
            project: {type: string}
            name: {type: string}
            removed: *time
            spec: {$ref: "#/components/schemas/ServiceSpec"}

  Image:
    type: object
    required: [project, name, id, architecture, node, size, pushed, pushed_by, nodes, in_backup, in_use]
    properties:
      project: {type: string}
      name: {type: string}
      id: {type: string}
      architecture: {type: string}
      node: {type: string}
      size: {type: integer}
      pushed: *time
      pushed_by: {type: string}
      nodes: {type: [array, "null"], items: {type: string}}
      in_backup: {type: boolean}
      in_use: {type: boolean}

  Images:
    type: object
    required: [images]
    properties:
      images: {type: array, items: {$ref: "#/components/schemas/Image"}}

  OneImage:
    type: object
    required: [image]
    properties:
      image: {$ref: "#/components/schemas/Image"}

  NewImage:
    type: object
    required: [name, config]
    additionalProperties: false
    properties:
      name: {type: string}
      config: {type: string}

  MissingLayers:
    type: object
    required: [node, missing]
    properties:
      node: {type: string}
      missing: *strings

  ReceivedLayer:
    type: object
    required: [received]
    properties:
      received: {type: integer}

  Alerts:
    type: object
    required: [alerts, notices, heartbeat, warnings, has_receivers]
    properties:
      alerts:
        type: array
        items:
          type: object
          required: [id, project, text, since, told, silenced_by, error, diagnosis]
          properties:
            id: {type: string}
            project: {type: string}
            text: {type: string}
            since: *time
            told: *time
            silenced_by: {type: string}
            error: {type: string}
            diagnosis: {type: string}
      notices:
        type: array
        items:
          type: object
          required: [id, project, text, since, next_try, error]
          properties:
            id: {type: string}
            project: {type: string}
            text: {type: string}
            since: *time
            next_try: *time
            error: {type: string}
      heartbeat:
        type: object
        required: [enabled, sent, error]
        properties:
          enabled: {type: boolean}
          sent: *time
          error: {type: string}
      warnings: *strings
      has_receivers: {type: boolean}
      observability: {type: object, additionalProperties: true, description: "With ?settings: [observability], in the form that POST /deploy accepts."}

  SharedAddresses:
    type: object
    required: [addresses]
    properties:
      addresses:
        type: array
        items:
          type: object
          required: [ip, method, node, nodes]
          properties:
            ip: {type: string}
            method: {type: string}
            node: {type: [string, "null"]}
            nodes: *strings

  AddressDrill:
    type: object
    required: [node, seconds, operation]
    properties:
      node: {type: string}
      seconds: {type: integer}
      operation: {type: string}

  Question:
    type: object
    required: [question]
    additionalProperties: false
    properties:
      question: {type: string}

  NoAssistant:
    type: object
    required: [assistant]
    properties:
      assistant: {type: boolean}

  RpcMessage:
    type: object
    required: [jsonrpc]
    properties:
      jsonrpc: {type: string}
      id: {type: [string, integer, "null"]}
      method: {type: string}
      params: {type: object, additionalProperties: true}
      result: {type: object, additionalProperties: true}
      error:
        type: object
        required: [code, message]
        properties:
          code: {type: integer}
          message: {type: string}

  QueueMessages:
    type: object
    required: [messages]
    properties:
      messages:
        type: array
        items:
          type: object
          required: [id, project, queue, trigger, size, created, attempts, next_try, error, dead]
          properties:
            id: {type: string}
            project: {type: string}
            queue: {type: string}
            trigger: {type: string}
            size: {type: integer}
            created: *time
            attempts: {type: integer}
            next_try: *time
            error: {type: string}
            dead: {type: boolean}

  NewQueueMessage:
    type: object
    required: [body]
    additionalProperties: false
    properties:
      body: {type: string}

  PushedMessage:
    type: object
    required: [project, queue, id]
    properties:
      project: {type: string}
      queue: {type: string}
      id: {type: string}

  RemovedMessages:
    type: object
    required: [removed]
    properties:
      removed: {type: integer}

  AlertTest:
    type: object
    required: [sent]
    properties:
      sent: {type: boolean}

  SilencedAlert:
    type: object
    required: [id]
    properties:
      id: {type: string}

  NewBackup:
    type: object
    required: [service]
    additionalProperties: false
    properties:
      service: {type: string}
      exclude: *strings

  Restore:
    type: object
    additionalProperties: false
    properties:
      volume: {type: string}
      to: {type: string}
      node: {type: string}
      stop: {type: boolean}

  NewBackupScan:
    type: object
    additionalProperties: false
    properties:
      project: {type: string}
      service: {type: string}

  BackupScan:
    type: object
    required: [requested, ended, problems]
    properties:
      requested: *time
      ended: *time
      problems: *strings

  BackupInit:
    type: object
    required: [target]
    additionalProperties: false
    properties:
      target: {type: string}
      node: {type: string}

  BackupInitDone:
    type: object
    required: [target, missing]
    properties:
      target: {type: string}
      missing: {type: integer}

  Rehearsal:
    type: object
    required: [result, data_time, notes, services]
    properties:
      result: {type: string, enum: [running, passed, failed, could_not_rehearse]}
      data_time: *time
      data_age_ms: {type: integer}
      image: {type: string}
      notes: *strings
      services:
        type: array
        items:
          type: object
          required: [service, job, changed, ready, image, log]
          properties:
            service: {type: string}
            job: {type: boolean}
            changed: {type: boolean}
            ready: {type: boolean}
            image: {type: string}
            log: {type: string}
            migration:
              type: object
              required: [duration_ms, log]
              properties:
                duration_ms: {type: integer}
                log: {type: string}
            smoke_test:
              type: object
              required: [passed, log]
              properties:
                passed: {type: boolean}
                log: {type: string}

  Operation:
    type: object
    required: [id, kind, state, phase, error, cancel_requested, by, created, ended, progress, subject, projects, cancellable, steps]
    properties:
      id: {type: string}
      kind: {type: string}
      state: {type: string}
      phase: {type: string}
      error: {type: string}
      cancel_requested: {type: boolean}
      rehearsal: {$ref: "#/components/schemas/Rehearsal"}
      by: {type: string}
      created: *time
      ended: *time
      progress:
        type: object
        required: [done, total, detail]
        properties:
          done: {type: integer}
          total: {type: integer}
          detail: {type: string}
      subject: {type: string}
      projects: *strings
      cancellable: {type: boolean}
      data_rollback:
        type: object
        required: [checkpoint, undo, deploy, notes]
        properties:
          checkpoint: {type: string}
          undo: {type: string}
          deploy: {type: string}
          notes: *strings
      database:
        type: object
        required: [source, target, from, to, image, data_directory, old_volume, new_volume, restore_to, bytes, deploy]
        properties:
          source: {type: string}
          target: {type: string}
          from: {type: integer}
          to: {type: integer}
          image: {type: string}
          data_directory: {type: string}
          old_volume: {type: string}
          new_volume: {type: string}
          restore_to: {type: string}
          bytes: {type: integer}
          deploy: {type: string}
          plan: {$ref: "#/components/schemas/Plan"}
      drill:
        type: object
        required: [was_drained, instances, remaining, from, to]
        properties:
          was_drained: {type: boolean}
          instances: {type: integer}
          remaining: {type: integer}
          from: {type: string}
          to: {type: string}
      steps:
        type: array
        items:
          type: object
          required: [kind, subject, state, blocked, detail]
          properties:
            kind: {type: string}
            subject: {type: string}
            state: {type: string}
            blocked: {type: boolean}
            detail: {type: string}

  Operations:
    type: object
    required: [operations]
    properties:
      operations: {type: array, items: {$ref: "#/components/schemas/Operation"}}

  CommandRuns:
    type: object
    required: [commands]
    properties:
      commands:
        type: array
        items:
          type: object
          required: [id, project, action, target, state, message, by, commit, accepted, started, ended]
          properties:
            id: {type: string}
            project: {type: string}
            action: {type: string, enum: [sync, restart, reboot]}
            target: {type: string}
            state: {type: string, enum: [pending, running, succeeded, failed, skipped]}
            message: {type: string}
            by: {type: string}
            commit: {type: string}
            accepted: *time
            started: *time
            ended: *time

  DatabaseAttach:
    type: object
    required: [service]
    additionalProperties: false
    properties:
      service: {type: string}
      variable: {type: string}
      only: {type: boolean}
      replace: {type: boolean}

  Attachment:
    type: object
    required: [database, service, variable, url, changed, warnings]
    properties:
      database: {type: string}
      service: {type: string}
      variable: {type: string}
      url: {type: string}
      changed: {type: boolean}
      deploy: {type: string}
      warnings: *strings

  DatabaseUpgrade:
    type: object
    required: [to]
    additionalProperties: false
    properties:
      to: {type: integer}
      image: {type: string}

  DatabaseImport:
    type: object
    required: [from]
    additionalProperties: false
    properties:
      from: {type: string}

  DatabaseRestore:
    type: object
    required: [from, service]
    additionalProperties: false
    properties:
      from: {type: string}
      service: {$ref: "#/components/schemas/ServiceSpec"}

  Checkpoint:
    type: object
    required: [id, project, kind, state, error, time, expires, bytes, pause_ms, volumes, uncovered, services]
    properties:
      id: {type: string}
      project: {type: string}
      kind: {type: string}
      state: {type: string}
      error: {type: string}
      time: *time
      expires: *time
      bytes: {type: integer}
      pause_ms: {type: integer}
      volumes: *strings
      uncovered: *strings
      services:
        type: array
        items:
          type: object
          required: [service, job, revision, next_revision]
          properties:
            service: {type: string}
            job: {type: boolean}
            revision: {type: integer}
            next_revision: {type: integer}

  Checkpoints:
    type: object
    required: [checkpoints]
    properties:
      checkpoints: {type: array, items: {$ref: "#/components/schemas/Checkpoint"}}

  DataRollbackPlan:
    type: object
    required: [service, checkpoint, uncovered, notes, affected]
    properties:
      service: {type: string}
      checkpoint: {$ref: "#/components/schemas/Checkpoint"}
      uncovered: *strings
      notes: *strings
      affected:
        type: array
        items:
          type: object
          required: [service, job, from, to, starts]
          properties:
            service: {type: string}
            job: {type: boolean}
            from: {type: integer}
            to: {type: integer}
            starts: {type: boolean}

  BackupsRestore:
    type: object
    required: [backups]
    additionalProperties: false
    properties:
      backups: *strings

  LostPath:
    type: object
    properties:
      volume: {type: string}

  RecoveryOrder:
    type: object
    additionalProperties: false
    properties:
      restores: *strings
      ignore_nodes: *strings

  Recovery:
    type: object
    required: [held, waits_for, silent_nodes, problems, restores, kept_host_paths, unsaved_host_paths, unused_backups, operation, state_saved, images,
               failed, volumes, unlisted_nodes]
    properties:
      held: {type: boolean}
      waits_for: {type: string}
      silent_nodes: *strings
      unlisted_nodes: *strings
      problems: *strings
      restores: *strings
      kept_host_paths:
        type: array
        items:
          type: object
          required: [volume, path, node, service]
          properties:
            volume: {type: string}
            path: {type: string}
            node: {type: string}
            service: {type: string}
      unsaved_host_paths:
        type: array
        items:
          type: object
          required: [volume, path, node, service]
          properties:
            volume: {type: string}
            path: {type: string}
            node: {type: string}
            service: {type: string}
      unused_backups:
        type: array
        items:
          type: object
          required: [volume, backup, reason]
          properties:
            volume: {type: string}
            backup: {type: string}
            reason: {type: string}
      operation: {type: string}
      state_saved: *time
      newer_state_saved: *time
      images:
        type: array
        items:
          type: object
          required: [service, available, remedy]
          properties:
            service: {type: string}
            available: {type: boolean}
            remedy: {type: string}
      failed:
        type: array
        items:
          type: object
          required: [project, service, slot]
          properties:
            project: {type: string}
            service: {type: string}
            slot: {type: string}
      volumes:
        type: array
        items:
          type: object
          required: [volume, action, node, backup, from, incomplete, restore_warning, unlisted_nodes]
          properties:
            volume: {type: string}
            action: {type: string, enum: [keep, restore, anew, wait, lost, archive, replica]}
            unverified: {type: boolean}
            undecided: {type: boolean}
            newer_backup: {type: string}
            also_used_on: {type: string}
            later_active_on: {type: string}
            database: {type: string}
            member: {type: integer}
            archive: {type: string}
            node: {type: string}
            backup: {type: string}
            from: *time
            incomplete: {type: string}
            restore_warning: {type: string}
            unlisted_nodes: *strings

  BackupUse:
    type: [object, "null"]
    required: [requested, ended, error, by, to, node, kept, note]
    properties:
      requested: *time
      ended: *time
      error: {type: string}
      by: {type: string}
      to: {type: string}
      node: {type: string}
      kept: *strings
      note: {type: string}
      depth: {type: string}
      summary: {type: string}
      checks: *strings
      recovery_ms: {type: integer}

  Backup:
    type: object
    required: [id, project, service, state, method, engine, pause_ms, incomplete, restore_warning, excludes, slot, by_command, name, newest, by,
               requested, ended, error, node, volumes, targets, size, added, restore, verify, progress]
    properties:
      id: {type: string}
      project: {type: string}
      service: {type: string}
      state: {type: string, enum: [waiting, running, complete, incomplete, failed, missing]}
      method: {type: string}
      engine: {type: string}
      pause_ms: {type: integer}
      incomplete: {type: string}
      restore_warning: {type: string}
      excludes: {type: boolean}
      slot: {type: string}
      member: {type: integer}
      by_command: {type: boolean}
      name: {type: string}
      newest: {type: boolean}
      others: *strings
      by: {type: string}
      requested: *time
      ended: *time
      error: {type: string}
      node: {type: string}
      volumes: *strings
      targets:
        type: array
        items:
          type: object
          required: [target, snapshot, error]
          properties:
            target: {type: string}
            snapshot: {type: string}
            error: {type: string}
      size: {type: integer}
      added: {type: integer}
      restore: {$ref: "#/components/schemas/BackupUse"}
      verify: {$ref: "#/components/schemas/BackupUse"}
      progress:
        type: [object, "null"]
        required: [step, percent]
        properties:
          step: {type: string}
          percent: {type: integer}

  BackupKey:
    type: object
    required: [key, backup]
    properties:
      key: {type: string}
      backup: {type: string}

  Backups:
    type: object
    required: [backups, has_targets]
    properties:
      backups: {type: array, items: {$ref: "#/components/schemas/Backup"}}
      has_targets: {type: boolean}

  BackupTarget:
    type: object
    properties:
      type: {type: string, enum: [local, s3]}
      path: {type: string}
      endpoint: {type: string}
      bucket: {type: string}
      region: {type: string}
      access_key: {type: string}
      secret_key: {type: string}

  BackupSettings:
    type: object
    required: [has_key, backup]
    properties:
      has_key: {type: boolean}
      backup:
        type: object
        properties:
          enabled: {type: boolean}
          schedule: {type: string}
          retention_days: {type: integer}
          keep_daily: {type: integer}
          keep_weekly: {type: integer}
          keep_monthly: {type: integer}
          keep_min: {type: integer}
          verify: {type: string, enum: [never, daily, weekly, monthly]}
          targets: {type: array, items: {$ref: "#/components/schemas/BackupTarget"}}

  Secret:
    type: object
    required: [name, project, version, updated, updated_by, cluster, used_by]
    properties:
      name: {type: string}
      project: {type: [string, "null"]}
      version: {type: integer}
      updated: *time
      updated_by: {type: string}
      cluster: {type: boolean}
      used_by: *strings

  Secrets:
    type: object
    required: [secrets]
    properties:
      secrets: {type: array, items: {$ref: "#/components/schemas/Secret"}}

  SecretValue:
    type: object
    additionalProperties: false
    properties:
      value: {type: string}
      value_base64: {type: string, contentEncoding: base64}

  SecretImport:
    type: object
    additionalProperties: false
    required: [secrets]
    properties:
      secrets: {type: object, additionalProperties: {type: string}}

  EncryptedSecrets:
    type: object
    additionalProperties: false
    minProperties: 1
    maxProperties: 1
    properties:
      file: {type: string}
      revert: {type: object, additionalProperties: {type: integer}}

  SecretChange:
    type: object
    required: [changed, unchanged, project]
    properties:
      changed: *strings
      unchanged: *strings
      kept: *strings
      versions: {type: object, additionalProperties: {type: integer}}
      outdated: *strings
      project: {type: [string, "null"]}

  SecretRotation:
    type: object
    required: [resealed, key_id]
    properties:
      resealed: {type: integer}
      key_id: {type: string}

  Run:
    description: "A run that has not started, or whose record was deleted, has only job, run, state and possibly reason."
    type: object
    required: [job, run, state]
    properties: *run_properties

  JobRun:
    type: object
    required: [run, state, revision, by, scheduled, started, ended, next_try, attempts, exit_code, reason, node, instance]
    properties: *run_properties

  Job:
    type: object
    required: [project, name, status, image, revision, task, stopped, schedule, tz, overlap, next, last_success, error, running, runs]
    properties:
      failed_build: *failed_build
      project: {type: string}
      name: {type: string}
      status: {type: string}
      image: {type: string}
      commit: {type: string, description: The commit that the image was built from}
      subject: {type: string}
      inherit: {type: string, description: The service whose image and environment it uses}
      revision: {type: integer}
      task: {type: boolean}
      stopped: {type: boolean}
      schedule: {type: string}
      tz: {type: string}
      overlap: {type: string}
      next: *time
      last_success: *time
      error: {type: string}
      running: {type: integer}
      runs: {type: array, items: {$ref: "#/components/schemas/JobRun"}}

  Jobs:
    type: object
    required: [jobs]
    properties:
      jobs: {type: array, items: {$ref: "#/components/schemas/Job"}}

  Tasks:
    type: object
    required: [tasks]
    properties:
      tasks: {type: array, items: {$ref: "#/components/schemas/Job"}}

  JobDetail:
    type: object
    required: [etag, job, spec, instances]
    properties:
      etag: {type: string}
      job: {$ref: "#/components/schemas/Job"}
      spec: {anyOf: [{$ref: "#/components/schemas/JobSpec"}, {type: "null"}]}
      instances: {type: array, items: {$ref: "#/components/schemas/Instance"}}

  JobExplanation:
    type: object
    required: [job, last_run, instances]
    properties:
      job: {$ref: "#/components/schemas/Job"}
      last_run: {type: integer}
      instances:
        type: array
        items:
          type: object
          required: [id, node, state, reason, revision, restarts, since, next_try, progress, last_end, verdicts]
          properties:
            id: {type: string}
            node: {type: string}
            state: {type: string}
            reason: {type: string}
            revision: {type: integer}
            restarts: {type: integer}
            since: *time
            next_try: *time
            progress: {type: string}
            last_end: *last_end
            containers: {type: array, items: {$ref: "#/components/schemas/Sidecar"}}
            verdicts: {type: array, items: {$ref: "#/components/schemas/Verdict"}}

  Builds:
    type: object
    required: [builds]
    properties:
      builds:
        type: array
        items:
          type: object
          required: [number, state, by, commit, subject, node, created, started, ended, image, error]
          properties:
            number: {type: integer}
            state: {type: string}
            by: {type: string}
            commit: {type: string}
            subject: {type: string}
            node: {type: string}
            created: *time
            started: *time
            ended: *time
            image: {type: string}
            error: {type: string}

  AllBuilds:
    type: object
    required: [builds]
    properties:
      builds:
        type: array
        items:
          type: object
          required: [project, service, number, state, by, commit, subject, node, created, started, ended, image, error]
          properties:
            project: {type: string}
            service: {type: string}
            number: {type: integer}
            state: {type: string}
            by: {type: string}
            commit: {type: string}
            subject: {type: string}
            node: {type: string}
            created: *time
            started: *time
            ended: *time
            image: {type: string}
            error: {type: string}

  Archive: {type: string, format: binary}

  BuildForDeploy:
    type: object
    properties:
      build: {type: integer}
      image: {type: string}
      accepts_secrets: {type: boolean}
      builder: {type: string}

  BuildNumber:
    type: object
    required: [build]
    properties:
      build: {type: integer}

  Environment:
    type: object
    required: [name, from, state, message, address, branch, commit, pull_request, fork, created_by, created, expires]
    properties:
      name: {type: string}
      from: {type: string}
      state: {type: string}
      message: {type: string}
      address: {type: string}
      branch: {type: string}
      commit: {type: string}
      pull_request: {type: integer}
      fork: {type: boolean}
      created_by: {type: string}
      created: *time
      expires: *time
      unreachable_node: {type: string, description: Present while a node outage delays the masking or removal.}
      data:
        type: object
        description: Present for a preview with data.
        required: [operation, ready, time, volumes, empty_volumes]
        properties:
          operation: {type: string}
          ready: {type: boolean}
          time: *time
          volumes: *strings
          empty_volumes:
            type: array
            items:
              type: object
              required: [name, reason]
              properties:
                name: {type: string}
                reason: {type: string}
      masking_output: {type: string, description: "The output of the step that failed. It is omitted for viewers, because it may contain unmasked data."}

  Environments:
    type: object
    required: [environments]
    properties:
      environments: {type: array, items: {$ref: "#/components/schemas/Environment"}}

  NewEnvironment:
    type: object
    properties:
      name: {type: string}
      from: {type: string}
      branch: {type: string}
      ttl: {type: string}
      with_data: {type: boolean, description: "Start from a masked copy of the project's latest backups."}

  PreviewDataAccess:
    type: object
    additionalProperties: false
    required: [access]
    properties:
      access: {type: string, enum: ["off", team, public], description: "With team, previews with data require the team login."}

  SeedReport:
    type: object
    required: [received]
    properties:
      received: {type: integer}
      report:
        type: object
        required: [empty, inferred]
        properties:
          version: {type: string}
          needed: {type: string}
          applied: {type: boolean}
          empty: {type: boolean}
          inferred: {type: boolean}
          matches_deployed: {type: boolean}
          needs_new_version: {type: boolean}
          adds_database: {type: boolean}
          database_absent: {type: boolean}
          keeps_access: *seed_paths
          undeletable: *seed_paths
          reverted: *seed_paths
          updated: *seed_paths
          deleted: *seed_paths
          kept: *seed_paths
          conflicts: *seed_paths
          differs_from_base: {type: boolean}

  Volumes:
    type: object
    required: [seed_sync, volumes]
    properties:
      seed_sync: {type: boolean}
      volumes:
        type: array
        items:
          type: object
          required: [standby, project, name, slot, node, state, awaits_seed, seed_note, seed_version, seed_settled, seed_stored, seed_kept, created,
                     services, jobs, last_backup, copy, in_use, old, size]
          properties:
            standby: *standby
            project: {type: string}
            name: {type: string}
            slot: {type: string}
            member: {type: integer}
            node: {type: string}
            state: {type: string}
            preview: {type: boolean}
            awaits_seed: {type: boolean}
            seed_note: {type: string}
            seed_version: {type: string}
            seed_settled: {type: boolean}
            seed_stored: {type: boolean}
            seed_kept: {type: string}
            created: *time
            services: *strings
            jobs: *strings
            last_backup: *last_backup
            copy: {type: integer}
            in_use: {type: boolean}
            old: {type: boolean}
            size: {type: [integer, "null"]}

  Volume:
    type: object
    required: [standby, project, name, slot, node, state, awaits_seed, seed_note, seed_version, seed_settled, seed_stored, seed_kept, created,
               services, jobs, last_backup, id, reason, storage, copies, operation, last_operation]
    properties:
      standby: *standby
      project: {type: string}
      name: {type: string}
      slot: {type: string}
      member: {type: integer}
      node: {type: string}
      state: {type: string}
      preview: {type: boolean}
      awaits_seed: {type: boolean}
      seed_note: {type: string}
      seed_version: {type: string}
      seed_settled: {type: boolean}
      seed_stored: {type: boolean}
      seed_kept: {type: string}
      created: *time
      services: *strings
      jobs: *strings
      last_backup: *last_backup
      id: {type: string}
      reason: {type: string}
      storage: {type: string}
      copies:
        type: array
        items:
          type: object
          required: [number, node, role, docker_name, origin, since, expires, size]
          properties:
            number: {type: integer}
            node: {type: string}
            role: {type: string}
            docker_name: {type: string}
            origin: {type: string}
            since: *time
            expires: *time
            size: {type: [integer, "null"]}
      operation: *volume_operation
      last_operation: *volume_operation

  MemberReplacement:
    type: object
    properties:
      member: {type: integer}
      node: {type: string}
      force: {type: boolean}
      dry_run: {type: boolean}

  ReplacedMember:
    type: object
    required: [member, from, node, volumes, operation]
    properties:
      member: {type: integer}
      from: {type: string}
      node: {type: string}
      volumes: *strings
      operation: {type: string}

  VolumeRevert:
    type: object
    properties:
      copy: {type: integer}

  VolumeFailover:
    type: object
    properties:
      allow_empty: {type: boolean}
      dry_run: {type: boolean}

  VolumeRename:
    type: object
    properties:
      to: {type: string}
      replace: {type: boolean}

  VolumeChange:
    type: object
    required: [volume]
    properties:
      volume: {type: string}
      operation: {type: string}
      linked_volumes: {type: array, items: {type: string}, description: "The other volumes that a revert switches."}

  RemovedNode:
    type: object
    required: [removed, volumes]
    properties:
      removed: {type: string}
      volumes:
        type: array
        items:
          type: object
          required: [volume, last_backup]
          properties:
            volume: {type: string}
            recovering: {type: boolean}
            last_backup: *last_backup

  VolumeMove:
    type: object
    properties:
      node: {type: string}

  Rebalance:
    type: object
    required: [moves, reason]
    properties:
      moves:
        type: array
        items:
          type: object
          required: [instance, from, to, memory]
          properties:
            instance: {type: string}
            from: {type: string}
            to: {type: string}
            memory: {type: integer}
      reason: {type: string}

  MetricsHistory:
    type: object
    required: [interval, start, series, warnings]
    properties:
      interval: {type: integer}
      start: *time
      series:
        type: array
        items:
          type: object
          required: [metric, values]
          properties:
            node: {type: string}
            service: {type: string}
            metric: {type: string}
            values: {type: array, items: {type: [number, "null"]}}
            peaks: {type: array, items: {type: [number, "null"]}}
      warnings: {type: array, items: {type: string}}

  Changes:
    type: object
    required: [cut, changes]
    properties:
      cut: {type: boolean}
      changes:
        type: array
        items:
          type: object
          required: [time, what, service, text, by, count, last_time, diff]
          properties:
            time: *time
            what: {type: string}
            service: {type: string}
            text: {type: string}
            by: {type: string}
            count: {type: integer}
            last_time: *time
            diff: {type: string}

  Crashes:
    type: object
    required: [crashes, total]
    properties:
      total: {type: integer}
      crashes:
        type: array
        items:
          type: object
          required: [time, service, instance, node, reason, exit_code, lines]
          properties:
            time: *time
            service: {type: string}
            instance: {type: string}
            node: {type: string}
            reason: {type: string}
            exit_code: {type: [integer, "null"]}
            lines: *strings

  Cleanup:
    type: object
    required: [freed, nodes]
    properties:
      freed: {type: integer}
      nodes:
        type: array
        items:
          type: object
          required: [node, freed, more, error, items]
          properties:
            node: {type: string}
            freed: {type: integer}
            more: {type: integer}
            error: {type: string}
            items:
              type: array
              items:
                type: object
                required: [kind, name, bytes, error]
                properties:
                  kind: {type: string, enum: [image, container, volume, cache]}
                  name: {type: string}
                  bytes: {type: integer}
                  error: {type: string}

  Paused:
    type: object
    required: [paused]
    properties:
      paused: *strings

  Resumed:
    type: object
    required: [resumed]
    properties:
      resumed: *strings

  JobDone:
    type: object
    required: [job, changed, revision]
    properties:
      job: {type: string}
      changed: {type: boolean}
      revision: {type: integer}

  Task:
    type: object
    required: [image]
    additionalProperties: false
    properties:
      image: {type: string}
      name: {type: string}
      project: {type: string}
      command: *strings
      entrypoint: *strings
      env: {type: object, additionalProperties: {type: string}}
      labels: {type: object, additionalProperties: {type: string}}
      memory: {type: [string, integer]}
      cpu: {type: number}
      portBindings: {type: object, additionalProperties: {type: [string, integer]}}
      nodeSelectors: {type: object, additionalProperties: {type: string}}
      restartPolicy: {type: string, enum: ["no", never]}
      retries: {type: integer}
      reschedule: {type: boolean}
      timeout: {type: string}
      user: {type: string}
      workdir: {type: string}

  OneOff:
    type: object
    additionalProperties: false
    properties:
      command: *strings
      entrypoint: *strings
      env: {type: object, additionalProperties: {type: string}}
      user: {type: string}
      workdir: {type: string}
      name: {type: string}
      memory: {type: [string, integer]}
      cpu: {type: number}
      timeout: {type: string}
      node: {type: string}
      revision: {type: integer}
      volumes: {type: boolean}
      init: {type: boolean}
      stdin: {type: boolean}
      tty: {type: boolean}
      rows: {type: integer}
      cols: {type: integer}
      detach: {type: boolean}

  OneOffTask:
    type: object
    required: [project, name, revision, notes]
    properties:
      project: {type: string}
      name: {type: string}
      revision: {type: integer}
      notes: *strings

  User:
    type: object
    required: [name, handle, role, projects, state, yours, created, invited_by, invitation_expires, last_login, require_second_factor, password, totp, recovery_codes, passkeys]
    properties:
      name: {type: string}
      handle: {type: string, description: "WebAuthn user handle in base64"}
      role: {type: string, enum: [admin, deployer, viewer]}
      projects: *strings
      state: {type: string, enum: [active, invited, expired]}
      yours: {type: boolean}
      created: *time
      invited_by: {type: string}
      invitation_expires: *time
      last_login: *time
      require_second_factor: {type: boolean}
      password: {type: boolean}
      totp: {type: boolean}
      recovery_codes: {type: integer}
      passkeys: {type: array, items: {$ref: "#/components/schemas/Passkey"}}

  Passkey:
    type: object
    required: [id, name, origin, created, last_used]
    properties:
      id: {type: string}
      name: {type: string}
      origin: {type: string}
      created: *time
      last_used: *time

  Users:
    type: object
    required: [users]
    properties:
      users: {type: array, items: {$ref: "#/components/schemas/User"}}

  OneUser:
    type: object
    required: [user]
    properties:
      user: {$ref: "#/components/schemas/User"}

  NewUser:
    type: object
    required: [name, role]
    additionalProperties: false
    properties:
      name: {type: string}
      role: {type: string, enum: [admin, deployer, viewer]}
      projects: {type: array, maxItems: 64, items: {type: string}}
      require_second_factor: {type: boolean}
      expires: {type: string, description: "Lifetime or expiration time of the invitation"}
      adopt_token: {type: boolean, description: "Make the request's token a personal token of the user"}

  UserUpdate:
    type: object
    additionalProperties: false
    properties:
      role: {type: string, enum: [admin, deployer, viewer]}
      projects: {type: array, maxItems: 64, items: {type: string}}
      require_second_factor: {type: boolean}

  UserReset:
    type: object
    additionalProperties: false
    properties:
      expires: {type: string, description: "Lifetime or expiration time of the invitation"}

  InvitedUser:
    type: object
    required: [user, invitation, url, remaining_tokens]
    properties:
      remaining_tokens: *strings
      user: {$ref: "#/components/schemas/User"}
      invitation: {type: string}
      url: {type: string, description: "Public URL of the web UI; empty if it has none"}

  RemovedUser:
    type: object
    required: [removed, remaining_tokens]
    properties:
      removed: {type: string}
      remaining_tokens: *strings

  InvitationCode:
    type: object
    required: [invitation]
    additionalProperties: false
    properties:
      invitation: {type: string}

  InvitationAcceptance:
    type: object
    required: [invitation]
    additionalProperties: false
    properties:
      invitation: {type: string}
      password: {type: string}
      totp_key: {type: string, description: "20 random bytes in base32"}
      code: {type: string}
      passkey: {$ref: "#/components/schemas/PasskeyRegistration"}

  PasswordLogin:
    type: object
    required: [name, password]
    additionalProperties: false
    properties:
      name: {type: string}
      password: {type: string}
      code: {type: string}
      totp_key: {type: string, description: "20 random bytes in base32"}
      device: {type: string, description: "Device token from an earlier login"}

  PasskeyLogin:
    type: object
    required: [id, client_data, authenticator_data, signature]
    additionalProperties: false
    properties:
      id: {type: string, contentEncoding: base64}
      client_data: {type: string, contentEncoding: base64}
      authenticator_data: {type: string, contentEncoding: base64}
      signature: {type: string, contentEncoding: base64}

  RecoveryLogin:
    type: object
    required: [name, recovery_code]
    additionalProperties: false
    properties:
      name: {type: string}
      recovery_code: {type: string}

  Login:
    type: object
    required: [status]
    properties:
      status: {type: string, enum: [ok, code_required, totp_setup_required]}
      name: {type: string}
      device: {type: string}
      recovery_codes: *strings

  Challenge:
    type: object
    required: [challenge]
    properties:
      challenge: {type: string}

  NewCliLogin:
    type: object
    required: [hash, device]
    additionalProperties: false
    properties:
      hash: {type: string, description: "SHA-256 of a token with 256 random bits, in hexadecimal"}
      device: {type: string}

  CliLogin:
    type: object
    required: [ticket, code, url, expires_in]
    properties:
      ticket: {type: string}
      code: {type: string}
      url: {type: string, description: "Public URL of the web UI; empty if it has none"}
      expires_in: {type: integer, description: "Seconds"}

  CliLoginStatus:
    type: object
    required: [approved]
    properties:
      approved: {type: boolean}

  CliApproval:
    type: object
    required: [ticket, code]
    additionalProperties: false
    properties:
      ticket: {type: string}
      code: {type: string}

  Account:
    type: object
    required: [user, single_sign_on, recent_login, credential_ids, tokens]
    properties:
      user: {anyOf: [{$ref: "#/components/schemas/User"}, {type: "null"}]}
      single_sign_on: {type: boolean}
      recent_login: {type: boolean, description: "Whether this session may change credentials"}
      credential_ids: *strings
      tokens: {type: array, items: {$ref: "#/components/schemas/Token"}}

  AccountChange:
    type: object
    required: [status]
    properties:
      status: {type: string, enum: [ok]}
      recovery_codes: *strings

  NewPassword:
    type: object
    required: [password]
    additionalProperties: false
    properties:
      password: {type: string}

  NewTotp:
    type: object
    required: [totp_key, code]
    additionalProperties: false
    properties:
      totp_key: {type: string, description: "20 random bytes in base32"}
      code: {type: string}

  NewPasskey:
    type: object
    required: [passkey]
    additionalProperties: false
    properties:
      passkey: {$ref: "#/components/schemas/PasskeyRegistration"}

  PasskeyRegistration:
    type: object
    required: [algorithm, client_data, authenticator_data]
    additionalProperties: false
    properties:
      name: {type: string}
      algorithm: {type: integer, description: "COSE identifier: -7, -8 or -257"}
      client_data: {type: string, contentEncoding: base64}
      authenticator_data: {type: string, contentEncoding: base64}

  NewToken:
    type: object
    required: [name, role]
    additionalProperties: false
    properties:
      name: {type: string}
      role: {type: string, enum: [admin, deployer, viewer, node]}
      uses: {type: integer}
      masters: {type: boolean}
      projects: {type: array, maxItems: 64, items: {type: string}}
      expires: {type: [string, "null"]}

  Token:
    type: object
    required: [name, role, projects, created, created_by, expires, expired, last_used, declared, yours]
    properties:
      name: {type: string}
      role: {type: string, enum: [admin, deployer, viewer, node]}
      uses: {type: integer}
      projects: *strings
      created: *time
      created_by: {type: string}
      expires: *time
      expired: {type: boolean}
      last_used: *time
      owner: {type: string, description: The user of a personal token}
      declared: {type: boolean}
      yours: {type: boolean}

  Certificate:
    type: object
    required: [name, service, state, own, issued, expires, renews, error, next_try]
    properties:
      name: {type: string}
      service: {type: string}
      state: {type: string, enum: [valid, expired, failed, ordered, none]}
      own: {type: boolean}
      issued: *time
      expires: *time
      renews: *time
      error: {type: string}
      next_try: *time

  CertificateDetail:
    type: object
    required: [name, services, state, own, issued, expires, renews, error, next_try, served_by, issuer, challenge, checks, renewal_reason, failures,
               advice]
    properties:
      name: {type: string}
      services: *strings
      state: {type: string, enum: [valid, expired, failed, ordered, none]}
      own: {type: boolean}
      issued: *time
      expires: *time
      renews: *time
      error: {type: string}
      next_try: *time
      served_by: {type: string}
      issuer: {type: string}
      challenge: {type: string}
      checks:
        type: array
        items:
          type: object
          required: [check, level, text]
          properties:
            check: {type: string}
            level: {type: string}
            text: {type: string}
      renewal_reason: {type: string}
      failures: {type: integer}
      advice: {type: string}

  DomainDns:
    type: object
    required: [state, addresses, expected, error]
    properties:
      state: {type: string, enum: [ok, proxy, elsewhere, missing, unknown]}
      addresses:
        type: array
        items:
          type: object
          required: [address, of]
          properties:
            address: {type: string}
            of: {type: string, enum: [node, proxy, other]}
      expected: {type: string}
      error: {type: string}

  OwnCertificate:
    type: object
    properties:
      chain: {type: string}
      key: {type: string}

  CertificateChange:
    type: object
    required: [name]
    properties:
      name: {type: string}

  Certificates:
    type: object
    required: [certificates]
    properties:
      certificates: {type: array, items: {$ref: "#/components/schemas/Certificate"}}

  Tokens:
    type: object
    required: [tokens]
    properties:
      tokens: {type: array, items: {$ref: "#/components/schemas/Token"}}

  OneToken:
    type: object
    required: [token]
    properties:
      token: {$ref: "#/components/schemas/Token"}

  CreatedToken:
    type: object
    required: [value, token]
    properties:
      value: {type: string}
      token: {$ref: "#/components/schemas/Token"}

  NewWebhook:
    type: object
    description: "Requires secret, or new_secret to generate one and return it in the response."
    additionalProperties: false
    properties:
      previews: {type: string}
      repo: {type: string}
      service_name: {type: string}
      project: {type: string}
      branch: {type: string}
      infra: {type: boolean}
      whole_project: {type: boolean, description: "A push deploys everything that `project` has from the pushed branch. May be combined with previews."}
      secret: {type: string, minLength: 16, maxLength: 256}
      new_secret: {type: boolean}

  WebhookChange:
    type: object
    description: "Set service_name, whole_project, previews or infra to change the target. An empty branch matches all branches."
    additionalProperties: false
    properties:
      previews: {type: string}
      repo: {type: string}
      service_name: {type: string}
      project: {type: string}
      branch: {type: string}
      infra: {type: boolean}
      whole_project: {type: boolean, description: "A push deploys everything that `project` has from the pushed branch. May be combined with previews."}
      secret: {type: string, minLength: 16, maxLength: 256}
      new_secret: {type: boolean}

  WebhookDelivery:
    type: object
    required: [time, host, event, branch, sha, result, message]
    properties:
      webhook: {type: string}
      service: {type: string}
      time: *time
      host: {type: string}
      event: {type: string}
      branch: {type: string}
      sha: {type: string}
      result: {type: string, enum: [deployed, accepted, ignored, failed]}
      message: {type: string}

  Webhook:
    type: object
    required: [id, repo, service, infra, whole_project, project, previews, branch, created, created_by, deliveries]
    properties:
      failed_build: *failed_build
      id: {type: string}
      repo: {type: string}
      service: {type: string}
      infra: {type: boolean}
      whole_project: {type: boolean}
      project: {type: [string, "null"]}
      previews: {type: [string, "null"]}
      branch: {type: [string, "null"]}
      created: *time
      created_by: {type: string}
      deliveries: {type: array, items: {$ref: "#/components/schemas/WebhookDelivery"}}

  Webhooks:
    type: object
    required: [webhooks, url]
    properties:
      webhooks: {type: array, items: {$ref: "#/components/schemas/Webhook"}}
      url: {type: string}

  OneWebhook:
    type: object
    required: [webhook, url]
    properties:
      webhook: {$ref: "#/components/schemas/Webhook"}
      url: {type: string}
      secret: {type: string}

  Delivery:
    type: object
    description: "The git host's payload. A CI job sends repo, ref and sha."
    properties:
      repo: {type: string}
      ref: {type: string}
      sha: {type: string}

  Deliveries:
    type: object
    required: [deliveries]
    properties:
      deliveries: {type: array, items: {$ref: "#/components/schemas/WebhookDelivery"}}

  Git:
    type: object
    required: [repo, branch, commit, subject, result, message, time, fetch_error, busy, services]
    properties:
      repo: {type: [string, "null"]}
      branch: {type: [string, "null"]}
      commit: {type: string}
      subject: {type: string}
      result: {type: string, enum: ["", deploying, deployed, failed, held]}
      message: {type: string}
      time: *time
      fetch_error: {type: string}
      delay: {type: string, description: Why new commits are not fetched}
      busy: {type: boolean}
      services: *strings
      rolled_back: *strings

  GitKey:
    type: object
    required: [public_key]
    properties:
      public_key: {type: string}

  GitChange:
    type: object
    properties:
      toml: {type: string}
      message: {type: string}
      secrets: {type: object, additionalProperties: {type: string}}

  GitProject:
    type: object
    required: [has_repo, repo, require_signed, has_key, services, rolled_back, commit, result, message]
    properties:
      has_repo: {type: boolean}
      repo: {type: string}
      require_signed: {type: boolean}
      has_key: {type: boolean}
      services: *strings
      rolled_back: *strings
      commit: {type: string}
      result: {type: string}
      message: {type: string}

  GitAddition:
    type: object
    properties:
      files: {type: object, additionalProperties: {type: string}}
      environment: {type: object, additionalProperties: {type: string}}
      secrets: {type: object, additionalProperties: {type: string}}
      initial_secrets: {type: object, additionalProperties: {type: string}}
      message: {type: string}

  AppRepositorySettings:
    type: object
    description: "An empty string, or a port of 0, selects the default."
    additionalProperties: false
    required: [repo]
    properties:
      repo: {type: string}
      branch: {type: string}
      directory: {type: string}
      file: {type: string}
      service: {type: string, description: "The service that gets domain and port."}
      domain: {type: string}
      port: {type: integer}
      variables: {type: object, additionalProperties: {type: string}}
      secrets: {type: object, additionalProperties: {type: string}, description: "Project secrets to set together with the connection."}

  AppRepository:
    type: object
    required: [project, settings, connected, connected_by, webhook, state, message, commit, subject, updated, deploy, services, missing_secrets, notes, build]
    properties:
      project: {type: string}
      settings:
        type: object
        required: [repo, branch, directory, file, service, domain, port, variables]
        properties:
          repo: {type: string}
          branch: {type: string}
          directory: {type: string}
          file: {type: string}
          service: {type: string}
          domain: {type: string}
          port: {type: integer}
          variables: {type: object, additionalProperties: {type: string}}
      connected: *time
      connected_by: {type: string}
      webhook: {type: [string, "null"]}
      state: {type: string, enum: [pending, building, deploying, canary, deployed, rolled_back, superseded, held, failed, unreachable]}
      message: {type: string}
      commit: {type: string}
      subject: {type: string}
      updated: *time
      deploy: {type: [string, "null"]}
      services: *strings
      missing_secrets: *strings
      notes: *strings
      build:
        type: [object, "null"]
        description: "The build that is running or has failed."
        required: [service, number]
        properties:
          service: {type: string}
          number: {type: integer}

  AppRepositories:
    type: object
    required: [repositories]
    properties:
      repositories: {type: array, items: {$ref: "#/components/schemas/AppRepository"}}

  AppRepositoryContents:
    type: object
    required: [branch, commit, subject, file, format, builder, files, services, missing_secrets, notes, errors]
    properties:
      branch: {type: string}
      commit: {type: string}
      subject: {type: string}
      file: {type: string}
      format: {type: string, enum: ["", toml, procfile, compose]}
      builder: {type: string}
      files: *strings
      services:
        type: array
        items:
          type: object
          required: [name, job, image, build, inherit, port, domains, release, replaces]
          properties:
            name: {type: string}
            job: {type: boolean}
            image: {type: [string, "null"]}
            build: {type: [string, "null"], description: "The build context."}
            inherit: {type: [string, "null"]}
            port: {type: integer}
            domains: *strings
            release: {type: boolean}
            replaces: {type: boolean, description: "The project has a service or job with this name that did not come from the repository, or the repository's services came from another file. `notes` lists the effects."}
      missing_secrets: *strings
      notes: *strings
      errors: *strings

  CommitStatusSettings:
    type: object
    additionalProperties: false
    required: [host, repo, token]
    properties:
      host: {type: string, enum: [github, gitlab, gitea]}
      repo: {type: string, description: "The URL of a repository. The token is sent only to its host."}
      token: {type: string}

  CommitStatuses:
    type: object
    required: [host, url]
    properties:
      host: {type: [string, "null"]}
      url: {type: [string, "null"]}

  RepositoryQuestion:
    type: object
    properties:
      project: {type: string}
      build:
        type: object
        properties:
          repo: {type: string}
          branch: {type: string}
          context: {type: string}

  RepositoryOutline:
    type: object
    required: [branch, commit, subject, builder, port, files, has_nixpacks]
    properties:
      branch: {type: string}
      commit: {type: string}
      subject: {type: string}
      builder: {type: string, enum: [dockerfile, generated, static, nixpacks]}
      stack: {type: string}
      warnings: *strings
      problem: {type: string}
      port: {type: integer}
      files: {type: array, items: {type: string}, description: "The service.toml, Procfile and Compose file that a connected project could deploy."}
      has_nixpacks: {type: boolean, description: "Whether this master has nixpacks. If not, the build node needs it."}

  Template:
    type: object
    required: [name, summary]
    properties:
      name: {type: string}
      summary: {type: string}

  Templates:
    type: object
    required: [templates, databases]
    properties:
      templates: {type: array, items: {$ref: "#/components/schemas/Template"}}
      databases: {type: array, items: {$ref: "#/components/schemas/Template"}}

  TemplateUse:
    type: object
    properties:
      project: {type: string}
      domain: {type: string}

  DatabaseUse:
    type: object
    properties:
      project: {type: string}
      name: {type: string}
      replicas: {type: integer}
      major: {type: integer}
      archive: {type: string}
      region: {type: string}

  TemplateFiles:
    type: object
    required: [files, initial_secrets, kept_secrets, needed_secrets, connection_url, connection_variable, kept_volumes]
    properties:
      files: {type: object, additionalProperties: {type: string}}
      initial_secrets: {type: object, additionalProperties: {type: string}}
      kept_secrets: *strings
      needed_secrets: *strings
      connection_url: {type: string}
      connection_variable: {type: string}
      kept_volumes: *strings

  Catalog:
    type: object
    required: [repo]
    properties:
      repo: {type: string, description: "The HTTP or HTTPS URL of a public Git repository."}

  CatalogTemplates:
    type: object
    required: [templates]
    properties:
      templates:
        type: array
        items:
          type: object
          required: [name, summary, tags]
          properties:
            name: {type: string}
            summary: {type: string}
            tags: {type: string}

  CatalogTemplateUse:
    type: object
    required: [repo, template, project, domain]
    properties:
      repo: {type: string}
      template: {type: string}
      project: {type: string}
      domain: {type: string}

  CatalogApplication:
    type: object
    required: [text, deploy, initial_secrets, kept_volumes, notes, policy]
    properties:
      text: {type: string, description: "The service.toml that `orcactl template add` would write."}
      deploy: {type: object, description: "A body for POST /deploy, with the mounted files and without secrets.", additionalProperties: true}
      initial_secrets: {type: object, additionalProperties: {type: string}, description: "Values for the secrets that the project does not have."}
      kept_volumes: *strings
      notes: *strings
      policy: {type: string, description: "The [policy] table that the services require, or an empty string."}

  ComposeOutline:
    type: object
    required: [services, unset, secrets]
    properties:
      services:
        type: array
        items:
          type: object
          required: [key, name, image, port, domain, builds_folder]
          properties:
            key: {type: string}
            name: {type: string}
            image: {type: string}
            port: {type: integer}
            domain: {type: string}
            builds_folder: {type: boolean}
      unset:
        type: array
        items:
          type: object
          required: [name, required, secret]
          properties:
            name: {type: string}
            required: {type: boolean}
            secret: {type: boolean}
      secrets: *strings

  EnvFile:
    type: object
    properties:
      text: {type: string}

  EnvVariables:
    type: object
    required: [variables]
    properties:
      variables:
        type: array
        items:
          type: object
          required: [name, value, uses]
          properties:
            name: {type: string}
            value: {type: string}
            uses: *strings

  GitCommit:
    type: object
    required: [commit]
    properties:
      commit: {type: string}

  Drift:
    type: object
    required: [commit, subject, changes, cluster_changed, secrets, by_hand]
    properties:
      commit: {type: string}
      subject: {type: string}
      changes: {type: array, items: {$ref: "#/components/schemas/PlannedChange"}}
      cluster_changed: {type: boolean}
      secrets:
        type: array
        items:
          type: object
          required: [project, changed, error]
          properties:
            project: {type: string}
            changed: *strings
            error: {type: string}
      by_hand:
        type: array
        items:
          type: object
          required: [service, change]
          properties:
            service: {type: string}
            change: {type: string}

  RegistryLogin:
    type: object
    required: [host, username, password]
    additionalProperties: false
    properties:
      host: {type: string}
      username: {type: string}
      password: {type: string}
      expires: {type: [string, "null"]}

  Registry:
    type: object
    required: [host, project, username, updated, updated_by, expires]
    properties:
      host: {type: string}
      project: {type: [string, "null"]}
      username: {type: string}
      updated: *time
      updated_by: {type: string}
      expires: *time

  Registries:
    type: object
    required: [registries]
    properties:
      registries: {type: array, items: {$ref: "#/components/schemas/Registry"}}

  Module:
    type: object
    required: [module]
    properties:
      module: {type: string, contentEncoding: base64}

  ModuleParts:
    type: object
    properties:
      parts: *strings
      content: {type: string, contentEncoding: base64}

  MissingParts:
    type: object
    required: [missing]
    properties:
      missing: *strings

  OneRegistry:
    type: object
    required: [registry]
    properties:
      registry: {$ref: "#/components/schemas/Registry"}

  Removed:
    type: object
    required: [removed]
    properties:
      removed: {type: string}

  AuditEntry:
    type: object
    required: [id, revision, time, actor, from, method, path, target, project, status, result, count]
    properties:
      id: {type: string}
      revision: {type: integer}
      time: *time
      actor: {type: string}
      from: {type: string}
      method: {type: string}
      path: {type: string}
      target: {type: string}
      project: {type: string}
      status: {type: integer}
      result: {type: string}
      reason: {type: string}
      count: {type: integer}

  Audit:
    type: object
    required: [entries, revision]
    properties:
      entries: {type: array, items: {$ref: "#/components/schemas/AuditEntry"}}
      revision: {type: integer}

  Nodes:
    type: object
    required: [nodes]
    properties:
      nodes: {type: array, items: {$ref: "#/components/schemas/Node"}}

  NewestVersion:
    type: object
    required: [newest, newer, channel, remark]
    properties:
      newest: {type: string}
      newer: {type: boolean}
      channel: {type: string}
      remark: {type: string}

  ClusterUpdate:
    type: object
    required: [version]
    properties:
      version: {type: string}

  OneNode:
    type: object
    required: [node]
    properties:
      node: {$ref: "#/components/schemas/Node"}

  Labels:
    type: object
    required: [labels]
    properties:
      labels: {type: object, additionalProperties: {type: [string, "null"]}}

  Join:
    type: object
    required: [name, address, keys]
    properties:
      name: {type: string}
      address: {type: string}
      master: {type: boolean}
      keys: *node_keys

  Witness:
    type: object
    required: [name, address, store_key]
    properties:
      name: {type: string}
      address: {type: string}
      store_key: {type: string}

  NodeKeys:
    type: object
    properties:
      keys: *node_keys

  AnnouncedKeys:
    type: object
    required: [stores_ready, missed]
    properties:
      stores_ready: {type: boolean}
      missed: *strings

  ClusterKeys:
    type: object
    required: [cluster_id, ca_pem, ca_sha256, ca_expires, masters, unfinished]
    properties:
      cluster_id: {type: string}
      ca_pem: {type: string}
      ca_sha256: {type: string}
      ca_expires: *time
      masters:
        type: array
        items:
          type: object
          required: [name, address, key, next_key, store_key]
          properties:
            name: {type: string}
            address: {type: string}
            key: {type: string}
            next_key: {type: string}
            store_key: {type: string}
      unfinished:
        type: array
        items:
          type: object
          required: [node, switched]
          properties:
            node: {type: string}
            switched: {type: boolean}

  Witnessing:
    type: object
    required: [node, connected, cluster_id, ca_pem, masters, gateway_port, ports]
    properties:
      node: {type: string}
      connected: {type: boolean}
      cluster_id: {type: string}
      ca_pem: {type: string}
      masters: *masters_with_keys
      gateway_port: {type: integer}
      ports: *ports

  Masters:
    type: object
    required: [masters]
    properties:
      masters:
        type: array
        items:
          type: object
          required: [name, address, witness, store, connected]
          properties:
            name: {type: string}
            address: {type: string}
            witness: {type: boolean}
            store: {type: string, enum: [leader, voter, learner, joining, etcd]}
            connected: {type: boolean}

  Promoted:
    type: object
    required: [promoted]
    properties:
      promoted: {type: string}

  JoinRequirements:
    type: object
    required: [cluster_id, client_address, subnet, wireguard, gateway_port, raft_port, masters]
    properties:
      cluster_id: {type: string}
      client_address: {type: string}
      subnet: {type: string}
      wireguard: {type: boolean}
      gateway_port: {type: integer}
      raft_port: {type: integer}
      masters:
        type: array
        items:
          type: object
          required: [name, address, ready]
          properties:
            name: {type: string}
            address: {type: string}
            ready: {type: boolean}

  JoinAddress:
    type: object
    required: [address, public_address, local, open, port, ca_sha256, packages, listen]
    properties:
      address: {type: string}
      public_address: {type: string}
      local: {type: boolean}
      open: {type: boolean}
      port: {type: integer}
      ca_sha256: {type: string}
      packages: {type: boolean}
      listen: *strings

  Joined:
    type: object
    required: [node, address, cluster_id, ca_pem, gateway_port, ports, masters]
    properties:
      node: {type: string}
      address: {type: string}
      cluster_id: {type: string}
      ca_pem: {type: string}
      gateway_port: {type: integer}
      ports: *ports
      masters: *masters_with_keys

  # ---- the data of server-sent events

  DeployProgress:
    type: object
    required: [service, state, phase, ready, replicas, old_ready, last_error]
    properties:
      service: {type: string}
      state: {type: string}
      phase: {type: string}
      ready: {type: integer}
      replicas: {type: integer}
      old_ready: {type: integer}
      last_error: {type: string}
      release_run: {type: integer}

  DeployEnd:
    type: object
    required: [ok, services, result, returned, notes]
    properties:
      ok: {type: boolean}
      services:
        type: array
        items:
          type: object
          required: [service, state, reason, ok, returned, addresses, release_failed, output]
          properties:
            service: {type: string}
            state: {type: string}
            reason: {type: string}
            ok: {type: boolean}
            returned: {type: boolean}
            addresses: *strings
            release_failed: {type: boolean}
            output: *strings
      result: {$ref: "#/components/schemas/DeployResult"}
      returned: {type: boolean}
      notes: *strings

  TrimmedEvents:
    type: object
    required: [oldest, oldest_time]
    properties:
      oldest: {type: integer}
      oldest_time: *time

  LogStart:
    type: object
    required: [time_ns]
    properties:
      time_ns: {type: string}
      history: {type: boolean, description: "The request searches the log history, and its last event is `end`."}
      sidecars: {type: array, items: {type: string}, description: "In a search: the names that `container` accepts."}

  LogEnd:
    type: object
    properties: {}

  LogLine:
    type: object
    required: [instance, time, stream, text]
    properties:
      instance: {type: string}
      time: {type: string}
      stream: {type: string, enum: [stdout, stderr]}
      text: {type: string}
      base64: {type: string, contentEncoding: base64}
      partial: {type: boolean}
      node: {type: string, description: "Only in the request log and the log history."}
      revision: {type: integer, description: "Only in the log history."}
      source: {type: integer, description: "Only in the request log. Replaces the instance number in `resume`."}

  LogNote:
    type: object
    required: [instance, text]
    properties:
      instance: {type: string}
      text: {type: string}
      lines_missing: {type: boolean, description: "The stream may lack lines at this position. In the log history, `text` gives the time range."}
      kind: {type: string, enum: [unreachable, unsupported, expired, evicted, unread, damaged, unstored, deleted, attempts, failed, limit], description: "Only in the log history."}
      node: {type: string}

  TextChunk:
    type: object
    required: [text]
    properties:
      text: {type: string}

  StreamError:
    type: object
    required: [error]
    properties:
      error: {type: string}

  BuildEnd:
    description: "Empty if the build's record was deleted."
    type: object
    properties:
      number: {type: integer}
      state: {type: string}
      by: {type: string}
      commit: {type: string}
      subject: {type: string}
      node: {type: string}
      created: *time
      started: *time
      ended: *time
      image: {type: string}
      error: {type: string}

  MoveStep:
    type: object
    required: [step]
    properties:
      step: {type: string}

  MoveEnd:
    type: object
    required: [volumes, from, to, bytes, stopped_ms]
    properties:
      volumes: *strings
      from: {type: string}
      to: {type: string}
      bytes: {type: integer}
      stopped_ms: {type: integer}

  AssistantLookup:
    type: object
    required: [tool, arguments]
    properties:
      tool: {type: string}
      arguments: {description: "Any JSON value that the model sent."}

  AssistantAnswer:
    type: object
    required: [answer]
    properties:
      answer: {type: string}

  GeneratedFile:
    type: object
    required: [toml, plan]
    properties:
      toml: {type: string}
      plan: {anyOf: [{$ref: "#/components/schemas/Plan"}, {type: "null"}]}

# OpenAPI Responses objects, for routes that return anything other than status 200 with one JSON schema. openapi.c adds the `default` response for
# errors. `x-events` maps the names of server-sent events to the schemas of their data.
responses:
  HealthCheck:
    "200":
      description: Healthy
      content:
        application/json: {schema: {$ref: "#/components/schemas/Health"}}
    "503":
      description: The API server is not connected to its store
      content:
        application/json: {schema: {$ref: "#/components/schemas/Health"}}

  WebPage:
    "200":
      description: The web UI
      content:
        text/html: {schema: {type: string}}
    "501":
      description: The web UI is not installed
      content:
        text/plain: {schema: {type: string}}

  WebAsset:
    "200":
      description: The file
      content:
        text/html: {schema: {type: string}}
        text/javascript: {schema: {type: string}}
        text/css: {schema: {type: string}}
        image/svg+xml: {schema: {type: string}}
        text/plain: {schema: {type: string}}

  Redirect:
    "302":
      description: See the Location header
      content:
        text/plain: {schema: {type: string}}

  Metrics:
    "200":
      description: Prometheus text format
      content:
        text/plain: {schema: {type: string}}

  InstallScript:
    "200":
      description: The script
      content:
        text/x-shellscript: {schema: {type: string}}

  Package:
    "200":
      description: The package
      content:
        application/vnd.debian.binary-package: {schema: {$ref: "#/components/schemas/Archive"}}

  WebSocket:
    "101":
      description: Switching to WebSocket

  PlanOrProgress:
    "200":
      description: The plan; with wait, events
      content:
        application/json: {schema: {$ref: "#/components/schemas/Plan"}}
        text/event-stream:
          schema: {type: string}
          x-events:
            plan: {$ref: "#/components/schemas/Plan"}
            progress: {$ref: "#/components/schemas/DeployProgress"}
            done: {$ref: "#/components/schemas/DeployEnd"}

  DeployOrProgress:
    "200":
      description: The deploy; with wait, events
      content:
        application/json: {schema: {$ref: "#/components/schemas/DeployRecord"}}
        text/event-stream:
          schema: {type: string}
          x-events:
            progress: {$ref: "#/components/schemas/DeployProgress"}
            done: {$ref: "#/components/schemas/DeployEnd"}

  Logs:
    "200":
      description: Log lines, as text or events
      content:
        text/plain: {schema: {type: string}}
        text/event-stream:
          schema: {type: string}
          x-events:
            start: {$ref: "#/components/schemas/LogStart"}
            log: {$ref: "#/components/schemas/LogLine"}
            note: {$ref: "#/components/schemas/LogNote"}
            end: {$ref: "#/components/schemas/LogEnd"}

  JobOrRun:
    "200":
      description: The job; with run, that run; with run and wait, events
      content:
        application/json: {schema: {anyOf: [{$ref: "#/components/schemas/JobDetail"}, {$ref: "#/components/schemas/Run"}]}}
        text/event-stream:
          schema: {type: string}
          x-events:
            run: {$ref: "#/components/schemas/Run"}
            done: {$ref: "#/components/schemas/Run"}

  OneOffCreated:
    "202":
      description: The task of the one-off container
      content:
        application/json: {schema: {$ref: "#/components/schemas/OneOffTask"}}

  RunAccepted:
    "200":
      description: With wait, events until the run finishes
      content:
        text/event-stream:
          schema: {type: string}
          x-events:
            run: {$ref: "#/components/schemas/Run"}
            done: {$ref: "#/components/schemas/Run"}
    "202":
      description: Accepted
      content:
        application/json: {schema: {$ref: "#/components/schemas/Run"}}

  EventsOrStream:
    "200":
      description: The list; with follow, a stream
      content:
        application/json: {schema: {$ref: "#/components/schemas/Events"}}
        text/event-stream:
          schema: {type: string}
          x-events:
            event: {$ref: "#/components/schemas/Event"}
            trimmed: {$ref: "#/components/schemas/TrimmedEvents"}

  AuditOrStream:
    "200":
      description: The list; with follow, a stream
      content:
        application/json: {schema: {$ref: "#/components/schemas/Audit"}}
        text/event-stream:
          schema: {type: string}
          x-events:
            audit: {$ref: "#/components/schemas/AuditEntry"}

  BuildOutput:
    "200":
      description: Events
      content:
        text/event-stream:
          schema: {type: string}
          x-events:
            output: {$ref: "#/components/schemas/TextChunk"}
            done: {$ref: "#/components/schemas/BuildEnd"}

  MoveProgress:
    "200":
      description: Events
      content:
        text/event-stream:
          schema: {type: string}
          x-events:
            step: {$ref: "#/components/schemas/MoveStep"}
            done: {$ref: "#/components/schemas/MoveEnd"}
            failed: {$ref: "#/components/schemas/StreamError"}

  AssistantReply:
    "200":
      description: Events; JSON if no assistant is configured
      content:
        application/json: {schema: {$ref: "#/components/schemas/NoAssistant"}}
        text/event-stream:
          schema: {type: string}
          x-events:
            text: {$ref: "#/components/schemas/TextChunk"}
            lookup: {$ref: "#/components/schemas/AssistantLookup"}
            end: {$ref: "#/components/schemas/AssistantAnswer"}
            error: {$ref: "#/components/schemas/StreamError"}

  AssistantFile:
    "200":
      description: Events; JSON if no assistant is configured
      content:
        application/json: {schema: {$ref: "#/components/schemas/NoAssistant"}}
        text/event-stream:
          schema: {type: string}
          x-events:
            lookup: {$ref: "#/components/schemas/AssistantLookup"}
            correction: {$ref: "#/components/schemas/StreamError"}
            end: {$ref: "#/components/schemas/GeneratedFile"}
            error: {$ref: "#/components/schemas/StreamError"}

  RpcReply:
    "200":
      description: The response to a request
      content:
        application/json: {schema: {$ref: "#/components/schemas/RpcMessage"}}
    "202":
      description: A notification was accepted

  DeliveryResults:
    "200":
      description: Delivered or ignored
      content:
        application/json: {schema: {$ref: "#/components/schemas/Deliveries"}}
    "422":
      description: A delivery failed
      content:
        application/json: {schema: {anyOf: [{$ref: "#/components/schemas/Deliveries"}, {$ref: "#/components/schemas/Error"}]}}

  MemberAccepted:
    "200":
      description: The result of a dry run
      content:
        application/json: {schema: {$ref: "#/components/schemas/ReplacedMember"}}
    "202":
      description: Accepted
      content:
        application/json: {schema: {$ref: "#/components/schemas/ReplacedMember"}}

  FailoverAccepted:
    "200":
      description: The result of a dry run
      content:
        application/json: {schema: {$ref: "#/components/schemas/VolumeChange"}}
    "202":
      description: Accepted
      content:
        application/json: {schema: {$ref: "#/components/schemas/VolumeChange"}}

  VolumeAccepted:
    "202":
      description: Accepted
      content:
        application/json: {schema: {$ref: "#/components/schemas/VolumeChange"}}

  BackupAccepted:
    "202":
      description: Accepted
      content:
        application/json: {schema: {$ref: "#/components/schemas/Backup"}}

  ScanAccepted:
    "202":
      description: Accepted
      content:
        application/json: {schema: {$ref: "#/components/schemas/BackupScan"}}

  RecoveryAccepted:
    "202":
      description: Accepted
      content:
        application/json: {schema: {$ref: "#/components/schemas/Recovery"}}

  RehearsalAccepted:
    "200":
      description: The deploy starts no containers, so nothing is rehearsed
      content:
        application/json: {schema: {type: object, required: [id], properties: {id: {type: string, enum: [none]}}}}
    "202":
      description: Accepted
      content:
        application/json: {schema: {$ref: "#/components/schemas/Operation"}}

  OperationAccepted:
    "202":
      description: Accepted
      content:
        application/json: {schema: {$ref: "#/components/schemas/Operation"}}

  DataRollback:
    "200":
      description: The result of a dry run
      content:
        application/json: {schema: {$ref: "#/components/schemas/DataRollbackPlan"}}
    "202":
      description: Accepted
      content:
        application/json: {schema: {$ref: "#/components/schemas/Operation"}}

  UpdateAccepted:
    "202":
      description: Accepted
      content:
        application/json: {schema: {$ref: "#/components/schemas/ClusterUpdate"}}

  RebootAccepted:
    "202":
      description: Accepted
      content:
        application/json: {schema: {$ref: "#/components/schemas/OneNode"}}
