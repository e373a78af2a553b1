/* Database engines: recognizes them in a service spec, and builds the commands that run in their containers. README.md describes the data files.
 * Engines and their names are static. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_ENGINES_ENGINE_H
#define ORCA_COMMON_SPEC_ENGINES_ENGINE_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/model.pb-c.h"

#define ENGINE_NONE "none"               /* the value of [service.backup] engine that disables recognition */
#define ENGINE_EXIT_UNABLE 77            /* the action could not be attempted, for example without credentials */
#define ENGINE_SCRIPT_NAME "orca-engine" /* $0 of every command */
#define ENGINE_SCRIPT_NAME_INDEX 3
#define ENGINE_WORD_MAX 128

struct engine;

/* The last output line of a command is the reason for its result. */
enum engine_action {
  ENGINE_READY,               /* exits with 0 if the final server, not that of the first start, accepts connections; does not wait */
  ENGINE_AWAIT,               /* waits up to 10 minutes for that */
  ENGINE_CHECK,               /* [snapshot]: reads all data, and fails if it is corrupt. It may write, so it must run only in a sandbox */
  ENGINE_CHECK_DUMPS,         /* [--since=UNIX_TIME] DIRECTORY...: fails for a truncated dump. The engine may be NULL */
  ENGINE_FLUSH,               /* writes all acknowledged data to the volume */
  ENGINE_FIND_UNLOGGED,       /* warns with the name of a table whose rows a snapshot loses */
  ENGINE_FIND_UNLOGGED_AFTER, /* COMMAND...: runs the command first */
  ENGINE_DUMP,                /* DIRECTORY [OBSOLETE_FILE...] */
  ENGINE_LOAD,                /* DATA_MOUNT DIRECTORY...: replaces all of the server's contents */
  ENGINE_LOAD_PARTIAL,        /* DATA_MOUNT DIRECTORY...: also accepts the dumps of earlier templates */
  ENGINE_SHELL,               /* CLIENT_ARGUMENT... */
  ENGINE_CHECK_RESTORE,       /* MOUNT...: only reads. Fails if the server has ignored the restored files; "unable" for a stale password */
  ENGINE_SANITIZE,            /* erases deleted data and sets the passwords in ORCA_NEW_*. It must run only in a sandbox, as the last command */

  /* Only for PostgreSQL, and described in postgres_copy.sh. These must come last. */
  ENGINE_DESCRIBE,
  ENGINE_LOCK,
  ENGINE_LOCK_TIME,
  ENGINE_UNLOCK,
  ENGINE_RESERVE,
  ENGINE_EMPTY_RESERVED, /* LAST_ROLE */
  ENGINE_RELEASE,
  ENGINE_EXPORT,
  ENGINE_IMPORT, /* [LAST_ROLE] */
  ENGINE_ARCHIVE_WAL,
};

struct engine_command {
  char **argv; /* owned; argv[argc] is NULL */
  size_t argc;
};

/* Returns NULL if the spec is NULL or does not run a database server. */
const struct engine *engine_of_service(const Model__ServiceSpec *spec);
/* The same, but ignores [service.backup] engine. The spec must not be NULL. */
const struct engine *engine_recognize(const Model__ServiceSpec *spec);
/* Accepts aliases. Returns NULL for an unknown name. */
const struct engine *engine_by_name(const char *name);
const char *engine_name(const struct engine *engine);

bool engine_can_flush(const struct engine *engine);
bool engine_can_dump(const struct engine *engine);
bool engine_has_unlogged_tables(const struct engine *engine);
/* Returns whether a dump is consistent even if clients write during it. */
bool engine_dump_is_isolated(const struct engine *engine);
/* Returns whether a variable, option or image of the service rules out a complete dump, and writes its name. */
bool engine_dump_conflict(const struct engine *engine, const Model__ServiceSpec *spec, char ret[ENGINE_WORD_MAX]);
/* Returns the named volume that contains the data directory, borrowed from the spec, or NULL. */
const Model__Volume *engine_data_volume(const struct engine *engine, const Model__ServiceSpec *spec);
/* Writes one word of a property. Returns false, and writes "", if the property has no word at that index. */
bool engine_property_word(const struct engine *engine, const char *name, size_t index, char ret[ENGINE_WORD_MAX]);

/* Copies the arguments. Release the result with engine_command_fini(). */
struct engine_command engine_command(const struct engine *engine, enum engine_action action, const char *const *arguments, size_t count);
void engine_command_fini(struct engine_command *command);

#endif
