#include "common/spec/engines/data_directory.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/engines/data_mount.h"
#include "common/spec/engines/engine.h"
#include "common/spec/engines/server_spec.h"
#include "common/spec/pairs.h"
#include "common/spec/postgres_version.h"

#define SEPARATORS " \t\n\"';="

/* Returns the option's last value, or NULL. An argument may be a shell script. The caller frees the result. */
static char *option_value(const Model__ServiceSpec *spec, const char *option) {
  char *value = NULL;
  bool is_next = false;

  for (size_t i = 0; i < spec->n_entrypoint + spec->n_command; i++) {
    AUTO_FREE char *text = xstrdup(i < spec->n_entrypoint ? spec->entrypoint[i] : spec->command[i - spec->n_entrypoint]);
    char *rest = NULL;
    for (const char *word = strtok_r(text, SEPARATORS, &rest); word; word = strtok_r(NULL, SEPARATORS, &rest)) {
      if (is_next) {
        free(value);
        value = xstrdup(word);
      }
      is_next = strcmp(word, option) == 0;
    }
  }
  return value;
}

/* Returns NULL if the server uses a default directory. The caller frees the result. */
static char *configured_directory(const struct engine *engine, const Model__ServiceSpec *spec) {
  static const char *const options[] = {"data_directory", "-D", "--datadir", "--dbpath", "--dir"};
  for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
    char *value = option_value(spec, options[i]);
    if (value && *value == '/')
      return value;
    free(value);
  }

  char variable[ENGINE_WORD_MAX];
  if (engine_property_word(engine, "data_variable", 0, variable) && *spec_env(spec, variable) == '/')
    return xstrdup(spec_env(spec, variable));
  return NULL;
}

static void collapse_slashes(char *path) {
  char *end = path;
  for (; *path; path++)
    if (path[0] != '/' || path[1] != '/')
      *end++ = *path;
  *end = 0;
}

/* Engines use different file names, except for MySQL and MariaDB. Redis servers can share a directory under different file names. */
static char *make_id(const struct engine *engine, const Model__ServiceSpec *spec, const struct data_mount *mount, const char *directory) {
  const char *family = engine == engine_by_name("mariadb") ? "mysql" : engine_name(engine);
  const char *below = postgres_path_is_within(directory, mount->target) ? directory + strnlen(directory, strlen(mount->target)) : "";
  AUTO_FREE char *file = option_value(spec, "--dbfilename");

  char *id = xasprintf("%s:%s/%s/%s/%s/%s", family, mount->is_host_path ? "" : spec->project, mount->source, mount->subpath, below,
                       file ? file : "dump.rdb");
  collapse_slashes(id);
  return id;
}

bool data_directory_find(const Model__ServiceSpec *spec, struct data_directory *ret) {
  const struct engine *engine = spec && spec->n_volumes + spec->n_mounts ? engine_of_service(spec) : NULL;
  if (!engine || spec_has_argument(spec, "--version") || spec_has_argument(spec, "--help"))
    return false;

  struct data_mount mount;
  char standard[ENGINE_WORD_MAX];
  AUTO_FREE char *configured = configured_directory(engine, spec);
  bool found = configured && data_mount_find(spec, configured, &mount);
  for (size_t i = 0; !configured && !found && engine_property_word(engine, "data_directories", i, standard); i++)
    found = data_mount_find(spec, standard, &mount);
  if (!found || !mount.is_writable)
    return false;

  char *id = make_id(engine, spec, &mount, configured ? configured : standard);
  *ret = (struct data_directory){spec, mount.source, id, mount.is_host_path, mount.is_shared};
  return true;
}

static bool are_placed_apart(const Model__Placement *a, const Model__Placement *b) {
  if (!a || !b)
    return false;

  for (size_t i = 0; i < a->n_labels; i++) {
    const char *other = pairs_value(b->labels, b->n_labels, a->labels[i]->key);
    if (other && strcmp(other, PB_STR(a->labels[i]->value)) != 0)
      return true;
  }
  return a->node && b->node && strcmp(a->node, b->node) != 0;
}

bool data_directories_collide(const struct data_directory *a, const struct data_directory *b) {
  return strcmp(a->id, b->id) == 0 && (a->is_shared || b->is_shared || !are_placed_apart(a->spec->placement, b->spec->placement));
}
