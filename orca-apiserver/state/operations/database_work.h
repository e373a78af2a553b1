/* The phases of database operations, and the services that they name. Threads: pure functions; results are borrowed from the cache. */
#ifndef ORCA_APISERVER_STATE_OPERATIONS_DATABASE_WORK_H
#define ORCA_APISERVER_STATE_OPERATIONS_DATABASE_WORK_H

#include "orca-apiserver/state/operations/operation.h"

/* Each phase has a step of the same name. docs/internals/operations.md describes them. */
#define DB_PHASE_CHECK "check"
#define DB_PHASE_PREPARE "prepare"
#define DB_PHASE_INSPECT "inspect"
#define DB_PHASE_RESERVE "reserve"
#define DB_PHASE_LOCK "lock"
#define DB_PHASE_COPY "copy"
#define DB_PHASE_VERIFY "verify"
#define DB_PHASE_STOP "stop"
#define DB_PHASE_SWITCH "switch"
#define DB_PHASE_RELEASE "release"
#define DB_PHASE_ARCHIVE "archive"
#define DB_PHASE_START "start"

/* Gives a new operation its subject, projects and steps. source and target: PROJECT/NAME. */
Model__DatabaseWork *database_work_init(Model__Operation *operation, const char *source, const char *target);
char *database_project(const char *id); /* of PROJECT/NAME; the caller frees it */
const Model__Service *database_service(const struct api_cache *cache, const char *id);
/* Returns the running operation that changes the service, or NULL. */
const Model__Operation *database_operation_on(const struct api_cache *cache, const char *id);
/* Returns the instance that accepts writes, or NULL. */
const Model__Instance *database_primary(const struct api_cache *cache, const Model__Service *service, struct err *err);
/* Fails if the volume exists, also as a member's. An old volume would be mistaken for the new database. */
int database_check_new_volume(const struct api_cache *cache, const char *project, const char *name, struct err *err);

#endif
