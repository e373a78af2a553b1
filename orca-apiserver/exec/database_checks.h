/* The database checks that a controller is waiting for. They are kept in memory, so a new leader repeats them. Threads: the loop's. */
#ifndef ORCA_APISERVER_EXEC_DATABASE_CHECKS_H
#define ORCA_APISERVER_EXEC_DATABASE_CHECKS_H

#include "orca-apiserver/exec/engine_checks.h"

struct database_checks {
  struct controller *controller;
  struct database_check *list;
};

/* Returns the instance's checks, which begin with the first request. */
struct engine_checks *database_checks_of(struct database_checks *all, const Model__Instance *instance);
/* Cancels the checks that have not been requested since the previous sweep. */
void database_checks_sweep(struct database_checks *all);
void database_checks_clear(struct database_checks *all);

#endif
