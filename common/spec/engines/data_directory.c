#include "common/spec/engines/data_directory.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/engines/data_config.h"
#include "common/spec/engines/data_mount.h"
#include "common/spec/engines/engine.h"
#include "common/spec/engines/server_spec.h"
#include "common/spec/pairs.h"
#include "common/spec/postgres_version.h"
#include "common/spec/spec.h"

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

/* Returns the configuration file in the command, or NULL. The caller frees the result. */
static char *config_file(const char *family, const Model__ServiceSpec *spec) {
  static const struct {
    const char *family, *option;
  } options[] = {
      {"postgres", "config_file"},
      {"postgres", "--config_file"},
      {"postgres", "--config-file"},
      {"mysql", "--defaults-file"},
      {"mysql", "--defaults-extra-file"},
      {"mongodb", "--config"},
      {"mongodb", "-f"},
      {"redis", "redis-server"},
      {"redis", "valkey-server"},
  };

  for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
    char *value = strcmp(options[i].family, family) == 0 ? option_value(spec, options[i].option) : NULL;
    if (value && *value == '/')
      return value;
    free(value);
  }
  return spec->n_command && fnmatch("/*.conf", spec->command[0], 0) == 0 ? xstrdup(spec->command[0]) : NULL;
}

/* Engines use different file names, except for MySQL and MariaDB. */
static const char *family_of(const struct engine *engine) {
  return engine == engine_by_name("mariadb") ? "mysql" : engine_name(engine);
}

/* below: the directory's path within the mount. Redis servers can share a directory under different file names. */
static struct data_directory describe(const char *family, const Model__ServiceSpec *spec, const struct data_mount *mount, const char *below) {
  AUTO_FREE char *file = option_value(spec, "--dbfilename");
  AUTO_FREE char *suffix = xasprintf("/%s/%s/%s", mount->subpath, below, file ? file : "dump.rdb");
  char *id = xasprintf("%s:%s/%s%s", family, mount->is_host_path ? "" : spec->project, mount->source, suffix);
  collapse_slashes(suffix);
  collapse_slashes(id);

  return (struct data_directory){.spec = spec,
                                 .source = mount->source,
                                 .target = mount->target,
                                 .family = family,
                                 .id = id,
                                 .suffix = id + strlen(id) - strlen(suffix),
                                 .is_host_path = mount->is_host_path,
                                 .is_shared = mount->is_shared};
}

static bool find_by_config(const char *family, const Model__ServiceSpec *spec, struct data_directory *ret) {
  struct data_config config;
  AUTO_FREE char *file = config_file(family, spec);
  if (!data_config_find(spec, family, file, &config))
    return false;

  char below[sizeof "config-12345678"];
  snprintf(below, sizeof below, "config-%08x", config.checksum);
  *ret = describe(family, spec, &config.mount, below);
  return true;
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
  if (!found && !configured)
    return find_by_config(family_of(engine), spec, ret);
  if (!found || !mount.is_writable)
    return false;

  const char *directory = configured ? configured : standard;
  const char *below = postgres_path_is_within(directory, mount.target) ? directory + strnlen(directory, strlen(mount.target)) : "";
  *ret = describe(family_of(engine), spec, &mount, below);
  return true;
}

bool data_directory_next(const Model__ServiceSpec *spec, size_t *at, struct data_use *ret) {
  while (*at <= spec->n_containers) {
    size_t index = (*at)++;
    AUTO_PB Model__ServiceSpec *sidecar = index ? spec_sidecar(spec, index - 1) : NULL;
    struct data_directory directory;
    if (!data_directory_find(index ? sidecar : spec, &directory))
      continue;

    *ret = (struct data_use){directory.id, directory.is_host_path, directory.is_shared, index != 0};
    return true;
  }
  return false;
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
