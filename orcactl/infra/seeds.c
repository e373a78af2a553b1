#include "orcactl/infra/seeds.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/spec/rules/spec_files.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/seed_folder.h"
#include "orcactl/terminal/text.h"

#define POLL_NS 100000000L
#define SAY_AFTER 30 /* polls, until the wait is explained */
#define GRACE 100    /* polls after the deploy's end, which waits for no job; and while a node does not take the files */

/* The rows of the project's volumes, which the caller owns; NULL: err. */
static json_t *list_volumes(struct ctl *ctl, const char *project, struct err *err) {
  char path[128];
  json_t *reply;
  snprintf(path, sizeof path, "/api/v1/volumes?project=%.63s", project);
  if (api_call(ctl, "GET", path, NULL, &reply, err) < 0)
    return NULL;
  json_t *rows = json_is_array(json_object_get(reply, "volumes")) ? json_incref(json_object_get(reply, "volumes")) : allocated(json_array());
  json_decref(reply);
  return rows;
}

/* A volume has several rows with replicas = "per-node". */
struct volume_rows {
  size_t count, filling;
  const json_t *awaiting; /* one that waits for its seed */
};

static struct volume_rows rows_of(const json_t *rows, const char *name) {
  struct volume_rows found = {0};
  json_each(row, rows) {
    if (strcmp(json_text(row, "name"), name) != 0 || json_flag(row, "old"))
      continue;
    found.count++;
    found.filling += strcmp(json_text(row, "state"), "filling") == 0;
    found.awaiting = json_flag(row, "awaits_seed") ? row : found.awaiting;
  }
  return found;
}

/* Iterates over the volumes with a seed, each once. */
struct seed_walk {
  const struct spec_set *set;
  size_t service, volume;
  json_t *seen, *rows; /* rows: by project */
};

static const Model__Volume *next_seed(struct seed_walk *w) {
  for (; w->service < w->set->service_count; w->service++, w->volume = 0)
    for (const Model__ServiceSpec *spec = w->set->services[w->service]; w->volume < spec->n_volumes;) {
      const Model__Volume *volume = spec->volumes[w->volume++];
      char id[160];
      snprintf(id, sizeof id, "%.63s/%.64s", spec->project, PB_STR(volume->source));
      if (volume->seed && !json_object_get(w->seen, id) && json_object_set_new(w->seen, id, json_true()) == 0)
        return volume;
    }
  return NULL;
}

static const char *project_of(const struct seed_walk *w) {
  return w->set->services[w->service]->project;
}

/* Borrowed from the walk; NULL: err. */
static const json_t *rows_of_project(struct ctl *ctl, struct seed_walk *w, struct err *err) {
  if (!json_object_get(w->rows, project_of(w)))
    json_object_set_new(w->rows, project_of(w), list_volumes(ctl, project_of(w), err));
  return json_object_get(w->rows, project_of(w));
}

static struct seed_walk walk_begin(const struct spec_set *set) {
  return (struct seed_walk){.set = set, .seen = allocated(json_object()), .rows = allocated(json_object())};
}

static void walk_end(struct seed_walk *w) {
  json_decref(w->seen);
  json_decref(w->rows);
}

/* ---- before the deploy ---- */

/* Compose makes a folder that is missing. In a service.toml it may be misspelled. */
static int check_absent(const struct seed_walk *w, const Model__Volume *volume, struct volume_rows rows, struct err *err) {
  bool of_compose = w->set->place_count == w->set->service_count && w->set->places[w->service].keys;
  if (rows.awaiting)
    return err_set(err, ERR_NOT_FOUND, "%.200s does not exist, and the volume waits for its files: deploy from the machine that has them",
                   volume->seed);
  if (!rows.count && !of_compose)
    return err_set(err, ERR_NOT_FOUND, "%.200s does not exist: make that folder, or remove `seed` to begin with an empty volume", volume->seed);
  return 0;
}

static int check_data(struct ctl *ctl, const struct seed_walk *w, const Model__Volume *volume, struct volume_rows rows, json_t *pending,
                      struct err *err) {
  const struct spec_seed *seed = w->set->seeds, *end = seed + w->set->seed_count;
  while (seed < end && strcmp(seed->seed, volume->seed) != 0)
    seed++;
  if (seed == end)
    return err_set(err, ERR_NOT_FOUND, "%.200s is not on this machine", volume->seed);
  if (rows.count && !rows.filling) {
    if (ctl->output != CTL_JSON)
      fprintf(stderr, "note: volume %s/%s exists, so changes in %s do not reach it: that is a folder of data (%s)\n", project_of(w), volume->source,
              CLEAN(volume->seed), CLEAN(seed->why));
    return 0;
  }
  if (seed_folder_check(seed->folder, err) < 0)
    return -1;
  json_array_append_new(pending, allocated(json_pack("{s:{}, s:s, s:s, s:o}", "uploads", "project", project_of(w), "name", volume->source, "folder",
                                                     json_string_nocheck(seed->folder))));
  return 0;
}

int seeds_check(struct ctl *ctl, const struct spec_set *set, json_t **ret, struct err *err) {
  struct seed_walk w = walk_begin(set);
  json_t *pending = allocated(json_array());
  int rc = 0;
  for (const Model__Volume *volume; rc == 0 && (volume = next_seed(&w));) {
    if (!spec_seed_is_absent(volume) && !spec_seed_is_streamed(volume))
      continue;
    const json_t *rows = rows_of_project(ctl, &w, err);
    if (!rows)
      rc = -1;
    else if ((spec_seed_is_absent(volume) ? check_absent(&w, volume, rows_of(rows, volume->source), err)
                                          : check_data(ctl, &w, volume, rows_of(rows, volume->source), pending, err)) < 0)
      rc = err_context(err, "the seed of volume %s/%s", project_of(&w), volume->source);
  }
  walk_end(&w);
  if (rc == 0)
    *ret = pending;
  else
    json_decref(pending);
  return rc;
}

/* ---- sending ---- */

static int send_to(struct ctl *ctl, json_t *seed, const json_t *row, struct err *err) {
  const char *project = json_text(seed, "project"), *slot = json_text(row, "slot");
  char name[140];
  uint64_t bytes;
  snprintf(name, sizeof name, "%.64s%s%.63s", json_text(seed, "name"), *slot ? "@" : "", spec_name_valid(slot) ? slot : "");
  json_t *uploads = json_object_get(seed, "uploads"); /* by name: how often it was refused; -1: it is sent */
  json_int_t tries = json_int(uploads, name);
  if (tries < 0) /* its record has not heard of it yet */
    return 0;
  if (!tries && ctl->output != CTL_JSON) {
    ctl_say(ctl, "volume %s/%s  sending %s to %s\n", project, name, CLEAN(json_text(seed, "folder")), CLEAN(json_text(row, "node")));
    fflush(stdout);
  }
  if (seed_folder_send(ctl, json_text(seed, "folder"), project, name, &bytes, err) < 0) {
    json_object_set_new(uploads, name, json_integer(tries + 1));
    return err->code == ERR_BUSY && tries < GRACE ? 0 : err_context(err, "volume %s/%s stays filling until the next deploy", project, name);
  }
  json_object_set_new(uploads, name, json_integer(-1));
  if (ctl->output != CTL_JSON)
    ctl_say(ctl, "volume %s/%s  sent %s\n", project, name, BYTES(bytes));
  return 1;
}

/* Removes the volumes that exist by now. Returns how many it has sent. */
static int send_awaited(struct ctl *ctl, json_t *pending, struct err *err) {
  int sent = 0;
  for (size_t i = json_array_size(pending); i-- > 0;) {
    json_t *seed = json_array_get(pending, i), *rows = list_volumes(ctl, json_text(seed, "project"), err);
    struct volume_rows found = rows_of(rows, json_text(seed, "name"));
    int rc = !rows ? -1 : found.awaiting ? send_to(ctl, seed, found.awaiting, err) : 0;
    json_decref(rows);
    if (rc < 0)
      return -1;
    sent += rc;
    if (!found.count || found.filling)
      continue;
    if (!json_object_size(json_object_get(seed, "uploads")))
      fprintf(stderr, "warning: volume %s/%s was made by another deploy, and has not got the files of %s\n", json_text(seed, "project"),
              json_text(seed, "name"), CLEAN(json_text(seed, "folder")));
    json_array_remove(pending, i);
  }
  return sent;
}

/* A record that can't be read counts as ended: following it reports why. */
static bool is_running(struct ctl *ctl, const char *deploy) {
  static const struct api_collection deploys = {"/api/v1/deploys", "the id of a deploy"};
  char path[512];
  struct err err;
  json_t *record = NULL;
  bool running = *deploy && api_item_path(&deploys, deploy, "", path, &err) == 0 && api_call(ctl, "GET", path, NULL, &record, &err) == 0 &&
                 strcmp(json_text(record, "state"), "running") == 0;
  json_decref(record);
  return running;
}

int seeds_send(struct ctl *ctl, json_t *pending, const char *deploy, struct err *err) {
  for (unsigned waited = 0, since_end = 0; since_end < GRACE; waited++) {
    int sent = send_awaited(ctl, pending, err);
    if (sent < 0 || !json_array_size(pending))
      return sent < 0 ? -1 : 0;
    waited = sent ? 0 : waited;
    since_end = sent || is_running(ctl, deploy) ? 0 : since_end + 1;
    json_each(seed, pending) if (waited == SAY_AFTER && ctl->output != CTL_JSON) {
      ctl_say(ctl, "volume %s/%s  waits until its service has a node: `orcactl status` says why\n", json_text(seed, "project"),
              json_text(seed, "name"));
      fflush(stdout);
    }
    nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL);
  }
  json_each(seed, pending)
      fprintf(stderr, "warning: volume %s/%s has not got its files, because nothing that uses it has a node yet: deploy again then\n",
              json_text(seed, "project"), json_text(seed, "name"));
  return 0;
}

/* ---- after the deploy ---- */

void seeds_warn(struct ctl *ctl, const struct spec_set *set, json_t *warnings) {
  struct seed_walk w = walk_begin(set);
  struct err err;
  for (const Model__Volume *volume; (volume = next_seed(&w));) {
    const json_t *rows = rows_of_project(ctl, &w, &err);
    if (!rows) {
      fprintf(stderr, "warning: `orcactl status` says whether volumes have the changes of their seeds: %s\n", CLEAN(err.msg));
      break;
    }
    json_each(row, rows) {
      if (strcmp(json_text(row, "name"), volume->source) != 0 || json_flag(row, "old") || !*json_text(row, "seed_note"))
        continue;
      json_array_append(warnings, json_object_get(row, "seed_note"));
      if (ctl->output != CTL_JSON)
        fprintf(stderr, "warning: %s\n", CLEAN(json_text(row, "seed_note")));
    }
  }
  walk_end(&w);
}
