#include "common/spec/postgres_version.h"

#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/pairs.h"

#define DIGITS "0123456789"

static unsigned major_at(const char *text) {
  size_t digits = strspn(text, DIGITS);
  unsigned major = digits && digits <= 2 ? (unsigned)strtoul(text, NULL, 10) : 0;
  return major >= 9 ? major : 0;
}

static bool is_word(const char *text, size_t len, const char *word) {
  return strlen(word) == len && memcmp(text, word, len) == 0;
}

unsigned postgres_image_major(const char *image, size_t *ret_at, size_t *ret_len) {
  const char *end = image + strcspn(image, "@"), *slash = memrchr(image, '/', (size_t)(end - image)), *name = slash ? slash + 1 : image;
  const char *colon = memchr(name, ':', (size_t)(end - name)), *version = NULL;
  if (!colon || strncmp(image, "orca.internal/", 14) == 0) /* the tag of a built image is the number of its build */
    return 0;
  size_t len = (size_t)(colon - name);
  if (is_word(name, len, "postgres") || is_word(name, len, "postgresql") || is_word(name, len, "postgis"))
    version = colon + 1;
  for (const char *at = colon; at + 3 < end; at++)
    if (strchr(":-", *at) && strncmp(at + 1, "pg", 2) == 0 && major_at(at + 3))
      version = at + 3;
  if (version && ret_at) {
    *ret_at = (size_t)(version - image);
    *ret_len = strspn(version, DIGITS ".");
  }
  return version ? major_at(version) : 0;
}

bool postgres_runs_patroni(const Model__ServiceSpec *spec) {
  return spec && pairs_value(spec->env, spec->n_env, "POSTGRES_MEMBERS");
}

bool postgres_has_members(const Model__ServiceSpec *spec) {
  return postgres_runs_patroni(spec) && spec->build && pairs_value(spec->build->args, spec->build->n_args, "MAJOR");
}

const char *postgres_archive_stanza(const Model__ServiceSpec *spec) {
  if (!spec || !spec->identity || !postgres_has_members(spec))
    return NULL;

  const char *stanza = pairs_value(spec->env, spec->n_env, "PGBACKREST_STANZA");
  return stanza && *stanza ? stanza : NULL;
}

unsigned postgres_major(const Model__ServiceSpec *spec) {
  return postgres_has_members(spec) ? major_at(pairs_value(spec->build->args, spec->build->n_args, "MAJOR"))
                                    : postgres_image_major(PB_STR(spec->image), NULL, NULL);
}

bool postgres_majors_differ(const Model__ServiceSpec *a, const Model__ServiceSpec *b) {
  unsigned one = postgres_major(a), other = postgres_major(b);
  return one && other && one != other;
}

bool postgres_path_is_within(const char *path, const char *folder) {
  size_t len = strlen(folder);
  while (len && folder[len - 1] == '/')
    len--;
  return strncmp(path, folder, len) == 0 && (!path[len] || path[len] == '/');
}

static bool holds_data(const Model__ServiceSpec *spec, const char *target) {
  const char *data = pairs_value(spec->env, spec->n_env, "PGDATA");
  return data ? postgres_path_is_within(data, target)
              : postgres_path_is_within(target, "/var/lib/postgresql") || postgres_path_is_within(target, "/bitnami") ||
                    postgres_path_is_within(target, "/home/postgres/pgdata");
}

/* The n-th source of its data, volumes first. NULL: there are no more. */
static const char *data_source(const Model__ServiceSpec *spec, size_t n) {
  for (size_t i = 0; i < spec->n_volumes; i++)
    if (!spec->volumes[i]->read_only && holds_data(spec, PB_STR(spec->volumes[i]->target)) && !n--)
      return PB_STR(spec->volumes[i]->source);
  for (size_t i = 0; i < spec->n_mounts; i++)
    if (*PB_STR(spec->mounts[i]->source) == '/' && !spec->mounts[i]->read_only && holds_data(spec, PB_STR(spec->mounts[i]->target)) && !n--)
      return spec->mounts[i]->source;
  return NULL;
}

const char *postgres_shared_data(const Model__ServiceSpec *a, const Model__ServiceSpec *b) {
  const char *one, *other;
  for (size_t i = 0; (one = data_source(a, i)); i++)
    for (size_t k = 0; (other = data_source(b, k)); k++)
      if (strcmp(one, other) == 0)
        return one;
  return NULL;
}
