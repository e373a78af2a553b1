#include "common/spec/engines/server_spec.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/engines/connection.h"
#include "common/spec/ids.h"
#include "common/spec/pairs.h"
#include "common/spec/postgres_version.h"
#include "common/spec/spec.h"

bool spec_has_argument(const Model__ServiceSpec *spec, const char *argument) {
  return names_contain(spec->command, spec->n_command, argument) || names_contain(spec->entrypoint, spec->n_entrypoint, argument);
}

/* An earlier command of a script may only prepare the server: `mysqld --initialize && exec mysqld`. */
static bool last_command_has_option(const Model__ServiceSpec *spec, const char *option) {
  const char *at = spec->n_command ? strstr(spec->command[spec->n_command - 1], option) : NULL;
  if (!at)
    return false;

  const char *rest = at + strlen(option), *next = rest + strcspn(rest, ";&|\n");
  return strchr(" ;\n", *rest) && !next[strspn(next, " ;\n")];
}

static bool is_database_server(const Model__ServiceSpec *spec) {
  static const char *const one_shot_options[] = {"--bootstrap", "--help",   "--initialize", "--initialize-insecure",
                                                 "--repair",    "--single", "--version"};

  for (size_t i = 0; i < sizeof one_shot_options / sizeof *one_shot_options; i++)
    if (spec_has_argument(spec, one_shot_options[i]) || last_command_has_option(spec, one_shot_options[i]))
      return false;
  return connection_engine(spec) != NULL;
}

bool spec_is_server(const Model__ServiceSpec *spec) {
  return spec_serves(spec) || is_database_server(spec);
}

/* ---- passwords ---- */

static bool names_password(const char *name) {
  return strcasestr(name, "PASS") || strcasestr(name, "PWD");
}

static bool refers_to(const char *value, const char *secret) {
  AUTO_FREE char *reference = xasprintf("${secrets.%s}", secret);
  return strstr(value, reference) != NULL;
}

static bool is_file_of(const Model__ServiceSpec *spec, const char *path, const char *secret) {
  for (size_t i = 0; i < spec->n_mounts; i++) {
    const Model__Mount *mount = spec->mounts[i];
    if (names_contain(mount->template_secrets, mount->n_template_secrets, secret) && postgres_path_is_within(path, PB_STR(mount->target)))
      return true;
  }

  const char *slash = strrchr(path, '/');
  return slash && strcmp(slash + 1, secret) == 0 && names_contain(spec->secret_files, spec->n_secret_files, secret);
}

static int stop_at_name(void *wanted, const char *name, bool file) {
  (void)file;
  return strcmp(name, *(const char **)wanted) == 0 ? -1 : 0;
}

bool spec_uses_as_password(const Model__ServiceSpec *spec, const char *secret) {
  for (size_t i = 0; i < spec->n_env; i++) {
    const char *value = PB_STR(spec->env[i]->value);
    if (names_password(PB_STR(spec->env[i]->key)) && (refers_to(value, secret) || is_file_of(spec, value, secret)))
      return true;
  }
  return names_password(secret) && spec_secret_names(spec, stop_at_name, (void *)&secret) < 0;
}

bool spec_uses_as_archive_passphrase(const Model__ServiceSpec *spec, const char *secret) {
  return refers_to(spec_env(spec, "PGBACKREST_REPO1_CIPHER_PASS"), secret);
}
