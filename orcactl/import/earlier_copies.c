#include "orcactl/import/earlier_copies.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/json.h"
#include "orcactl/core/api.h"

#define PATH_SIZE 400
#define STOP_TRIES 600 /* 200 ms each: until the instances of a deleted service have ended */

static void path_of(const char *kind, const char *project, const char *name, const char *verb, char out[PATH_SIZE]) {
  snprintf(out, PATH_SIZE, "/api/v1/%s/%.128s%s?project=%.63s", kind, name, verb, project);
}

static bool has_name(const json_t *names, const char *name) {
  json_each(one, names) if (strcmp(json_string_value(one), name) == 0) return true;
  return false;
}

static bool is_in_state(const json_t *volume, const char *state) {
  return strcmp(json_text(volume, "state"), state) == 0;
}

/* 1: there is such a volume, and *ret is its description. 0: there is none. */
static int get_volume(struct ctl *ctl, const char *project, const char *name, json_t **ret, struct err *err) {
  char path[PATH_SIZE];
  path_of("volumes", project, name, "", path);
  return api_call(ctl, "GET", path, NULL, ret, err) == 0 ? 1 : err->code == ERR_NOT_FOUND ? 0 : -1;
}

static int check_stopped(struct ctl *ctl, const char *project, const char *service, const char *volume, struct err *err) {
  char path[PATH_SIZE];
  json_t *reply;
  path_of("services", project, service, "", path);
  if (api_call(ctl, "GET", path, NULL, &reply, err) < 0)
    return -1;
  bool stopped = json_flag(json_object_get(reply, "service"), "stopped");
  json_decref(reply);
  return stopped ? 0
                 : err_set(err, ERR_CONFLICT,
                           "%s/%s is already running on volume %s, so nothing would be copied. To replace its data with the container's, run "
                           "`orcactl stop %s/%s`, then retry",
                           project, service, volume, project, service);
}

static int check_unused(struct ctl *ctl, const char *project, const json_t *volume, const json_t *services, struct err *err) {
  const char *name = json_text(volume, "name"), *other = json_string_value(json_array_get(json_object_get(volume, "jobs"), 0));
  bool ready = is_in_state(volume, "ready");
  if (!ready && !is_in_state(volume, "filling") && json_array_size(json_object_get(volume, "copies")))
    return err_set(err, ERR_CONFLICT,
                   "volume %s/%s already exists and is %s: see `orcactl volume inspect`, or choose another project with -p PROJECT", project, name,
                   json_text(volume, "state"));
  json_each(user, json_object_get(volume, "services")) {
    if (!has_name(services, json_string_value(user)))
      other = json_string_value(user);
    else if (ready && check_stopped(ctl, project, json_string_value(user), name, err) < 0)
      return -1;
  }
  return other ? err_set(err, ERR_CONFLICT, "%s/%s already uses a volume named %s: choose another project with -p PROJECT", project, other, name) : 0;
}

json_t *earlier_copies_find(struct ctl *ctl, const char *project, const json_t *volumes, const json_t *services, struct err *err) {
  json_t *found = json_object(), *copies = json_array(), *volume;
  int rc = 0;
  json_each(one, volumes) {
    const char *name = json_string_value(one);
    if (rc < 0 || json_object_get(found, name) || (rc = get_volume(ctl, project, name, &volume, err)) <= 0)
      continue;
    json_object_set_new(found, name, json_true());
    json_array_append_new(copies, volume);
    rc = check_unused(ctl, project, volume, services, err);
  }
  json_decref(found);
  if (rc >= 0)
    return copies;
  json_decref(copies);
  return NULL;
}

/* Repeats the request while instances or a backup hold the volume. What is gone already is no error. */
static int change(struct ctl *ctl, const char *method, const char *path, const json_t *body, struct err *err) {
  for (int tries = 1; api_call(ctl, method, path, body, NULL, err) < 0 && err->code != ERR_NOT_FOUND; tries++) {
    if ((err->code != ERR_CONFLICT && err->code != ERR_BUSY) || tries == STOP_TRIES)
      return -1;
    nanosleep(&(struct timespec){.tv_nsec = 200000000}, NULL);
  }
  return 0;
}

static int keep_data(struct ctl *ctl, const char *project, const char *name, struct err *err) {
  char path[PATH_SIZE], kept[64];
  int taken = 1;
  for (unsigned number = 1; taken > 0; number++) {
    snprintf(kept, sizeof kept, "%.40s-attempt-%u", name, number);
    taken = get_volume(ctl, project, kept, NULL, err);
  }
  json_t *body = json_pack("{s:o}", "to", json_sprintf("%s/%s", project, kept));
  path_of("volumes", project, name, "/rename", path);
  int rc = taken < 0 ? -1 : change(ctl, "POST", path, body, err);
  json_decref(body);
  if (rc == 0)
    fprintf(stderr, "The copy from the earlier attempt was kept as volume %s/%s. Delete it with `orcactl volume rm`.\n", project, kept);
  return rc;
}

int earlier_copies_set_aside(struct ctl *ctl, const char *project, const json_t *copies, struct err *err) {
  char path[PATH_SIZE];
  json_each(volume, copies) {
    json_each(user, json_object_get(volume, "services")) {
      snprintf(path, sizeof path, "/api/v1/services/%.63s?project=%.63s&purge=true", json_string_value(user), project);
      if (change(ctl, "DELETE", path, NULL, err) < 0)
        return -1;
    }
  }
  json_each(volume, copies) {
    path_of("volumes", project, json_text(volume, "name"), "", path);
    if (is_in_state(volume, "ready") && keep_data(ctl, project, json_text(volume, "name"), err) < 0)
      return -1;
    if (change(ctl, "DELETE", path, NULL, err) < 0) /* half of a copy, or the note that the volume was renamed */
      return -1;
  }
  return 0;
}
