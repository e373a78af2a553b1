/* Chooses the services and backups that a sandbox needs in order to start one service. Threads: pure functions of the cache and keyring. */
#ifndef ORCA_APISERVER_SANDBOXES_SANDBOX_PLAN_H
#define ORCA_APISERVER_SANDBOXES_SANDBOX_PLAN_H

#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/sandboxes/sandbox_spec.h"
#include "orca-apiserver/state/records.h"

#define SANDBOX_SERVICES_MAX 16u

struct sandbox_plan { /* pointers are borrowed from the cache */
  struct sandbox_entry {
    const Model__Service *service;
    const Model__Revision *revision;
    const Model__Backup *backup;   /* NULL: its volumes start empty */
  } entries[SANDBOX_SERVICES_MAX]; /* dependencies first */
  size_t count;
  char limitation[SANDBOX_LIMITATION_MAX]; /* a dependency that is missing; "": none is known */
};

/* Plans the backup's service, preceded by its dependencies on their newest backups. Dependencies are the services that it declares, and stateful
 * services whose hostname occurs in its environment, command or secrets. Returns -1 if starting it would say nothing about the backup. */
int sandbox_plan_for_backup(const struct api_cache *cache, const struct keyring *ring, const Model__Backup *backup, struct sandbox_plan *ret,
                            struct err *err);

/* Whether the hostname occurs in the text as a whole word. */
bool sandbox_text_has_host(const char *text, const char *host);

#endif
