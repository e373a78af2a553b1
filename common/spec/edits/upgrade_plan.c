#include "common/spec/edits/upgrade_plan.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/edits/spec_fields.h"
#include "common/spec/edits/spec_patch.h"
#include "common/spec/pairs.h"
#include "common/spec/postgres_version.h"

#define HOME "/var/lib/postgresql"
#define FIRST_WITH_DATA_BY_MAJOR 18 /* from here on, Docker's image refuses a volume at HOME/data */

static char *renamed(const char *name, const struct upgrade_plan *plan) {
  char tail[16];
  size_t len = strlen(name), tail_len = (size_t)snprintf(tail, sizeof tail, "-%u", plan->from);
  if (len > tail_len && strcmp(name + len - tail_len, tail) == 0)
    len -= tail_len;
  return xasprintf("%.*s-%u", (int)len, name, plan->to);
}

static const Model__Volume *volume_with(const Model__ServiceSpec *spec, const char *data) {
  const Model__Volume *found = NULL;
  for (size_t i = 0; i < spec->n_volumes; i++)
    if (postgres_path_is_within(data, spec->volumes[i]->target) && (!found || strlen(spec->volumes[i]->target) > strlen(found->target)))
      found = spec->volumes[i];
  return found;
}

static int choose_image(struct upgrade_plan *plan, const Model__ServiceSpec *spec, const char *image, struct err *err) {
  if (spec->build && image)
    return err_set(err, ERR_UNPROCESSABLE, "the cluster builds this database's image: omit --image");
  if (postgres_has_members(spec))
    return 0;

  plan->old_image = xstrdup(spec->image);
  if (image) {
    unsigned major = postgres_image_major(image, NULL, NULL);
    if (major && major != plan->to)
      return err_set(err, ERR_UNPROCESSABLE, "--image has PostgreSQL %u, but --to is %u", major, plan->to);
    plan->new_image = xstrdup(image);
    return 0;
  }

  size_t at, len;
  if (spec->build || !postgres_image_major(PB_STR(spec->image), &at, &len))
    return err_set(err, ERR_UNPROCESSABLE, "the image name has no version: specify the new image with --image, or use `orcactl db import`");

  /* As in postgis:17-3.5. That combination may not exist for the new major version. */
  const char *rest = spec->image + at + len;
  if (rest[0] == '-' && rest[1] >= '0' && rest[1] <= '9')
    return err_set(err, ERR_UNPROCESSABLE, "the tag of %.200s includes an extension's version: specify the new image with --image", spec->image);

  plan->new_image = xasprintf("%.*s%u%.*s", (int)at, spec->image, plan->to, (int)strcspn(rest, "@"), rest);
  return 0;
}

int upgrade_plan_image(const Model__ServiceSpec *spec, unsigned to, const char *image, char **ret, struct err *err) {
  AUTO(upgrade_plan_free) struct upgrade_plan plan = {.to = to};
  if (choose_image(&plan, spec, image, err) < 0)
    return -1;

  *ret = TAKE(plan.new_image);
  return 0;
}

int upgrade_plan_make(struct upgrade_plan *plan, const Model__ServiceSpec *spec, const char *data, unsigned from, unsigned to, const char *image,
                      struct err *err) {
  const Model__Volume *volume = volume_with(spec, data);
  const char *stanza = pairs_value(spec->env, spec->n_env, "PGBACKREST_STANZA");
  *plan = (struct upgrade_plan){.from = from, .to = to};
  if (to <= from)
    return err_set(err, ERR_UNPROCESSABLE, "the database runs PostgreSQL %u: --to must be a later version", from);
  if (!volume || volume->driver || volume->n_options)
    return err_set(err, ERR_UNPROCESSABLE, "%.200s is not in a plain volume: create a new database and copy the data with `orcactl db import`", data);
  if (choose_image(plan, spec, image, err) < 0)
    return -1;
  bool moves_up = plan->new_image && to >= FIRST_WITH_DATA_BY_MAJOR && !pairs_value(spec->env, spec->n_env, "PGDATA") &&
                  postgres_path_is_within(volume->target, HOME);
  plan->old_volume = xstrdup(volume->source);
  plan->new_volume = renamed(volume->source, plan);
  plan->old_target = xstrdup(volume->target);
  plan->new_target = xstrdup(moves_up ? HOME : volume->target);
  plan->old_stanza = stanza ? xstrdup(stanza) : NULL;
  plan->new_stanza = stanza ? renamed(stanza, plan) : NULL;
  return 0;
}

void upgrade_plan_free(struct upgrade_plan *plan) {
  char *texts[] = {plan->old_volume, plan->new_volume, plan->old_target, plan->new_target,
                   plan->old_image,  plan->new_image,  plan->old_stanza, plan->new_stanza};
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
    free(texts[i]);
  *plan = (struct upgrade_plan){0};
}

static void rename_volume(const struct upgrade_plan *plan, json_t *volumes) {
  json_each(volume, volumes) {
    if (strcmp(json_text(volume, "source"), plan->old_volume) != 0)
      continue;
    json_object_set_new(volume, "source", json_string(plan->new_volume));
    if (strcmp(json_text(volume, "target"), plan->old_target) == 0)
      json_object_set_new(volume, "target", json_string(plan->new_target));
    json_object_del(volume, "seed");
    json_object_del(volume, "seed_files");
    json_object_del(volume, "seed_version");
    json_object_del(volume, "copy_from");
  }
}

void upgrade_plan_apply(const struct upgrade_plan *plan, json_t *service) {
  rename_volume(plan, json_object_get(service, "volumes"));
  json_each(sidecar, json_object_get(service, "containers")) rename_volume(plan, json_object_get(sidecar, "volumes"));
  json_each(name, json_object_get(json_object_get(service, "backup"), "exclude")) {
    if (strcmp(json_as_text(name), plan->old_volume) == 0)
      json_string_set(name, plan->new_volume);
  }
  if (plan->new_image)
    json_object_set_new(service, "image", json_string(plan->new_image));
  else
    json_object_set_new(json_object_get(json_object_get(service, "build"), "args"), "MAJOR", json_sprintf("%u", plan->to));
  if (plan->new_stanza)
    json_object_set_new(json_object_get(service, "env"), "PGBACKREST_STANZA", json_string(plan->new_stanza));
}

void database_detach(json_t *service, const char *name) {
  static const char *const keys[] = {"domain",  "domains",   "routes",      "strip_prefix", "proxy",      "tls_cert",
                                     "tls_key", "host_port", "extra_ports", "node_port",    "node_ports", "aliases",
                                     "roles",   "checks",    "backup",      "release",      "update",     "containers"};
  for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
    json_object_del(service, keys[i]);
  json_object_set_new(service, "name", json_string(name));
}

static void drop_scripts(json_t *list) {
  for (size_t i = json_array_size(list); i-- > 0;)
    if (postgres_path_is_within(json_text(json_array_get(list, i), "target"), POSTGRES_INIT_SCRIPTS))
      json_array_remove(list, i);
}

/* Images such as PostGIS contain init scripts. The dump already has what they create. */
static void hide_image_scripts(json_t *service) {
  json_t *tmpfs = json_pack("[s]", POSTGRES_INIT_SCRIPTS);
  json_each(mount, json_object_get(service, "tmpfs")) {
    if (strncmp(json_as_text(mount), POSTGRES_INIT_SCRIPTS, strlen(POSTGRES_INIT_SCRIPTS)) != 0)
      json_array_append(tmpfs, mount);
  }
  json_object_set_new(service, "tmpfs", tmpfs);
}

void upgrade_plan_reduce(const struct upgrade_plan *plan, json_t *service) {
  json_t *env = json_object_get(service, "env");
  json_object_set_new(service, "replicas", json_integer(1));
  drop_scripts(json_object_get(service, "volumes"));
  drop_scripts(json_object_get(service, "mounts"));
  if (plan->new_image) {
    /* While Docker's image sets up a new database, only its socket is open. */
    json_object_set_new(service, "readiness", json_pack("{s:[s,s,s], s:i}", "exec", "pg_isready", "-h", "127.0.0.1", "interval_secs", 1));
    json_object_del(service, "liveness");
    json_object_set_new(env, "POSTGRES_DB", json_string("postgres"));
    json_object_del(env, "POSTGRES_DB_FILE");
    hide_image_scripts(service);
    return;
  }
  json_object_set_new(env, "POSTGRES_MEMBERS", json_string("1"));
  json_object_del(env, "PGBACKREST_STANZA");
  json_object_del(env, "POSTGRES_RESTORE_STANZA");
}

/* Returns the service as the text has it, or NULL. The caller decrefs it. */
static json_t *find(const char *text, const Model__ServiceSpec *spec) {
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  if (spec_parse_services("service.toml", text, strlen(text), spec->project, &set, &faults) < 0)
    return NULL;

  for (size_t i = 0; i < set.service_count; i++)
    if (strcmp(set.services[i]->name, spec->name) == 0)
      return spec_service_to_json(set.services[i]);
  return NULL;
}

static bool has_same_version(const json_t *a, const json_t *b) {
  static const char *const names[] = {"image", "build.args.MAJOR", "env.PGBACKREST_STANZA"};
  AUTO_JSON json_t *first = spec_fields(a);
  AUTO_JSON json_t *second = spec_fields(b);

  for (size_t i = 0; i < sizeof names / sizeof *names; i++)
    if (strcmp(json_text(first, names[i]), json_text(second, names[i])) != 0)
      return false;
  return true;
}

bool upgrade_plan_edit(const struct upgrade_plan *plan, const Model__ServiceSpec *spec, const char *text, struct buf *to) {
  AUTO_JSON json_t *before = find(text, spec);
  if (!before)
    return false;

  /* If an environment's file overrides these keys, this file describes another database. */
  AUTO_JSON json_t *deployed = allocated(spec_service_to_json(spec));
  if (!has_same_version(before, deployed))
    return false;

  AUTO_JSON json_t *wanted = allocated(json_deep_copy(before));
  upgrade_plan_apply(plan, wanted);

  struct err err;
  buf_add_str(to, text);
  if (spec_patch_apply(to, &(struct spec_patch){.before = before, .after = wanted, .protects_variables = true, .adds_preferred = true}, &err) < 0)
    return false;

  AUTO_JSON json_t *edited = find(buf_str(to), spec);
  return json_equal(wanted, edited);
}

void upgrade_plan_describe(const struct upgrade_plan *plan, struct buf *to) {
  if (plan->new_image)
    buf_printf(to, "  image: %s\n", plan->new_image);
  else
    buf_printf(to, "  build argument MAJOR: %u\n", plan->to);
  buf_printf(to, "  volume: %s at %s, in place of %s\n", plan->new_volume, plan->new_target, plan->old_volume);
  if (plan->new_stanza)
    buf_printf(to, "  PGBACKREST_STANZA: %s\n", plan->new_stanza);
}
