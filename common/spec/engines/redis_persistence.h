/* Reads from the command of a Redis or Valkey service how it stores its data. Mounted files are not read. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_ENGINES_REDIS_PERSISTENCE_H
#define ORCA_COMMON_SPEC_ENGINES_REDIS_PERSISTENCE_H

#include <stdbool.h>

#include "proto/model.pb-c.h"

enum redis_persistence {
  REDIS_NOT_USED, /* another kind of service, or NULL */
  REDIS_SAVES_ON_REQUEST,
  REDIS_SAVES_PERIODICALLY,
  REDIS_APPENDS_WRITES,
};

/* Also recognizes a server with `engine = "none"`. */
enum redis_persistence redis_persistence_of(const Model__ServiceSpec *spec);
/* Returns whether the command sets `save` to "", as an option or in an inline configuration. */
bool redis_disables_saving(const Model__ServiceSpec *spec);

#endif
