/* The effective backup rules of a service: [service.backup] combined with its database engine. Use these functions instead of the spec's hooks
 * and `exclude`. The spec may be NULL, and results borrow from it. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_ENGINES_BACKUP_RULES_H
#define ORCA_COMMON_SPEC_ENGINES_BACKUP_RULES_H

#include "common/err.h"
#include "common/spec/engines/engine.h"

struct backup_rules {
  Model__BackupMethod method;             /* METHOD_SNAPSHOT, METHOD_DUMP or METHOD_HOOKS */
  const struct engine *engine;            /* NULL: the service is not a database */
  const Model__Volume *data;              /* contains the engine's data directory; may be NULL */
  const Model__Volume *dump;              /* receives the engine's dump; may be NULL. With METHOD_SNAPSHOT, the dump is only a fallback */
  const Model__Volume *inherited_dump;    /* receives the dump of the inherited hooks; may be NULL */
  const struct template_hooks *inherited; /* NULL: the hooks, if any, are the user's */
  const Model__ServiceBackup *written;    /* never NULL */
};

struct backup_rules backup_rules_of(const Model__ServiceSpec *spec);
bool backup_rules_exclude(const struct backup_rules *rules, const char *volume);
/* Returns whether a backup is incomplete without a running instance. */
bool backup_rules_need_instance(const struct backup_rules *rules);
/* Returns [service.backup] with the hooks that a new backup runs, and with `dump_volume` also for inherited hooks. The caller frees it. */
Model__ServiceBackup *backup_rules_hooks(const struct backup_rules *rules, bool has_instance);
/* Fails with the cause and the remedy if the service's `dump_volume` cannot work. */
int backup_rules_check_dump_volume(const Model__ServiceSpec *spec, struct err *err);

/* Returns whether the backup has only a dump that an earlier release made with this spec's template hooks. */
bool backup_rules_made_partial(const Model__ServiceSpec *spec, const Model__Backup *backup);

enum restore_load {
  RESTORE_FILES,        /* nothing is loaded */
  RESTORE_HOOK,         /* the user's restore_hook runs on copies of the current volumes */
  RESTORE_DUMP,         /* the engine loads its dump into an empty data volume */
  RESTORE_PARTIAL_DUMP, /* the engine loads the dump into a copy of the current data volume */
};

/* How a backup is restored depends on how it was made, even if the spec has changed since. */
struct restore_rules {
  enum restore_load load;
  const struct engine *engine; /* that loads the dump */
  const Model__Volume *data;   /* that the dump is loaded into */
  const Model__ServiceSpec *spec;
  const Model__Backup *backup;
};

struct restore_rules restore_rules_of(const Model__ServiceSpec *spec, const Model__Backup *backup);
bool restore_rules_use_engine(const struct restore_rules *rules);
/* Returns whether the files of this volume are inconsistent, so that a dump is loaded instead of them. */
bool restore_rules_skip(const struct restore_rules *rules, const char *volume);
/* Fails with the cause and the remedy if the backup has a dump that the service cannot load. */
int restore_rules_check(const struct restore_rules *rules, struct err *err);
/* Returns whether the load recreates all contents of a volume that is not in the backup. */
bool restore_rules_rebuild(const struct restore_rules *rules, const char *volume);
/* Returns whether the user's pre_hook may have written a dump into the backup that no restore loads. */
bool restore_rules_ignore_dump(const struct restore_rules *rules);
/* Returns [service.backup] with the hooks that restore and verify the backup. The caller frees it. */
Model__ServiceBackup *restore_rules_hooks(const struct restore_rules *rules);

#endif
