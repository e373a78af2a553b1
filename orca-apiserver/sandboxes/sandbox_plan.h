/* Chooses the services of a sandbox, their order, nodes and data. Threads: pure functions of the cache and keyring. */
#ifndef ORCA_APISERVER_SANDBOXES_SANDBOX_PLAN_H
#define ORCA_APISERVER_SANDBOXES_SANDBOX_PLAN_H

#include "orca-apiserver/sandboxes/sandbox_spec.h"
#include "orca-apiserver/state/dependencies/service_dependencies.h"

#define SANDBOX_SERVICES_MAX 32u

struct sandbox_plan { /* pointers are borrowed from the cache and the scope's revisions */
  struct sandbox_entry {
    const Model__Revision *revision; /* of a service or job */
    const Model__Backup *backup;
    bool from_snapshot;            /* without this or a backup, its volumes start empty */
    bool changed;                  /* its release command runs */
    bool is_assumed;               /* no setting refers to it, but an image or volume may */
    bool is_rewritten;             /* its database is rebuilt in the same volume */
    const char *node;              /* NULL: the sandbox's */
  } entries[SANDBOX_SERVICES_MAX]; /* in start order */
  size_t count;
  char limitation[SANDBOX_LIMITATION_MAX]; /* a dependency that is missing; "": none is known */
};

/* Plans the backup's service, preceded by its dependencies on their newest backups. Returns -1 if starting it would say nothing about the backup. */
int sandbox_plan_for_backup(const struct api_cache *cache, const struct keyring *ring, const Model__Backup *backup, struct sandbox_plan *ret,
                            struct err *err);

enum sandbox_source {
  SANDBOX_FROM_BACKUPS, /* the latest complete ones. Members and self-managed backups use a snapshot instead */
  SANDBOX_FROM_SNAPSHOT,
};

struct sandbox_request {
  const struct dependency_scope *scope;
  const char *const *names; /* services and jobs in the scope */
  size_t count;
  bool changed; /* production does not run these yet */
  enum sandbox_source source;
};

/* Plans the named services and jobs with their dependencies. Fails if one of them cannot run in a sandbox, or would lack data. A dependency outside
 * the project is only a `limitation`. */
int sandbox_plan_for_services(const struct sandbox_request *request, struct sandbox_plan *ret, struct err *err);

#endif
