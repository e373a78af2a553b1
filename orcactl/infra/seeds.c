#include "orcactl/infra/seeds.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/rules/spec_files.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/seed_folder.h"
#include "orcactl/infra/seed_report.h"
#include "orcactl/infra/seed_sync.h"
#include "orcactl/terminal/text.h"

#define POLL_NS 100000000L
#define REPORT_POLLS 30
#define SAY_AFTER 30 /* polls, until the wait is explained */
#define GRACE 100    /* polls after the deploy's end, which waits for no job; and while a node does not take the files */

/* The rows of the project's volumes, which the caller owns; NULL: err. ret_can_sync may be NULL. */
static json_t *list_volumes(struct ctl *ctl, const char *project, bool *ret_can_sync, struct err *err) {
  char path[128];
  json_t *reply;
  snprintf(path, sizeof path, "/api/v1/volumes?project=%.63s", project);
  if (api_call(ctl, "GET", path, NULL, &reply, err) < 0)
    return NULL;
  json_t *rows = json_is_array(json_object_get(reply, "volumes")) ? json_incref(json_object_get(reply, "volumes")) : allocated(json_array());
  if (ret_can_sync)
    *ret_can_sync = json_flag(reply, "seed_sync");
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
  bool can_sync;       /* no node runs an earlier release */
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
    json_object_set_new(w->rows, project_of(w), list_volumes(ctl, project_of(w), &w->can_sync, err));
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
    return err_set(err, ERR_NOT_FOUND, "%.200s does not exist, but the volume is waiting for its files: deploy from the machine that has them",
                   volume->seed);
  if (!rows.count && !of_compose)
    return err_set(err, ERR_NOT_FOUND, "%.200s does not exist: create the directory, or remove `seed` to start with an empty volume", volume->seed);
  return 0;
}

static const char *local_directory(const struct spec_set *set, const Model__Volume *volume) {
  for (size_t i = 0; i < set->seed_count; i++)
    if (strcmp(set->seeds[i].seed, volume->seed) == 0)
      return set->seeds[i].folder;
  return NULL;
}

static json_t *existing_rows(const json_t *rows, const char *name) {
  json_t *existing = allocated(json_array());

  json_each(row, rows) {
    const char *state = json_text(row, "state");
    if (strcmp(json_text(row, "name"), name) == 0 && !json_flag(row, "old") && strcmp(state, "filling") != 0 && strcmp(state, "lost") != 0)
      json_array_append(existing, row);
  }
  return existing;
}

/* Adds the volume to the directories that are synced, and to `pending` if it needs a first upload. */
static int check_seed(struct ctl *ctl, struct seed_walk *w, const Model__Volume *volume, struct seed_directories *directories, json_t *pending,
                      struct err *err) {
  const json_t *all = rows_of_project(ctl, w, err);
  if (!all)
    return -1;
  struct volume_rows rows = rows_of(all, volume->source);
  if (spec_seed_is_absent(volume))
    return check_absent(w, volume, rows, err);

  const char *path = local_directory(w->set, volume);
  bool streamed = spec_seed_is_streamed(volume), is_new = !rows.count || rows.filling;
  if (!path)
    return streamed ? err_set(err, ERR_NOT_FOUND, "%.200s is not on this machine", volume->seed) : 0;

  if (streamed && is_new) {
    if (seed_folder_check(path, err) < 0)
      return -1;
    json_array_append_new(pending, allocated(json_pack("{s:{}, s:s, s:s, s:o}", "uploads", "project", project_of(w), "name", volume->source, "folder",
                                                       json_string_nocheck(path))));
  }

  AUTO_JSON json_t *existing = existing_rows(all, volume->source);
  AUTO_FREE char *shown = seed_local_path(path, "");
  if (w->can_sync && (is_new || json_array_size(existing)))
    ARRAY_PUSH(directories->list, directories->count, directories->capacity) =
        (struct seed_directory){.project = project_of(w), .path = path, .volume = volume, .rows = TAKE(existing)};
  else if (w->can_sync)
    fprintf(stderr, "warning: %s is not synced, because its volume is lost\n", CLEAN(shown));
  else if (!is_new)
    fprintf(stderr, "warning: %s is not synced file by file until `orcactl update` has finished: %s\n", CLEAN(shown),
            streamed ? "its changes are not deployed" : "files that it no longer has may be deleted from the volume");
  return 0;
}

int seeds_check(struct ctl *ctl, const struct spec_set *set, bool dry_run, json_t *body, json_t **ret, bool *ret_synced, struct err *err) {
  AUTO(walk_end) struct seed_walk w = walk_begin(set);
  AUTO(seed_directories_free) struct seed_directories directories = {0};
  AUTO_JSON json_t *pending = allocated(json_array());

  for (const Model__Volume *volume; (volume = next_seed(&w));)
    if (check_seed(ctl, &w, volume, &directories, pending, err) < 0)
      return err_context(err, "the directory for volume %s/%s", project_of(&w), volume->source);

  if (seed_sync(ctl, &directories, dry_run, body, err) < 0)
    return -1;

  bool synced = directories.count > 0;
  for (size_t i = 0; i < directories.count; i++)
    synced &= !directories.list[i].not_compared;
  if (ret_synced)
    *ret_synced = synced;

  *ret = TAKE(pending);
  return 0;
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
  if (seed_folder_send(ctl, json_text(seed, "folder"), row, &bytes, err) < 0) {
    json_object_set_new(uploads, name, json_integer(tries + 1));
    return err->code == ERR_BUSY && tries < GRACE
               ? 0
               : err_context(err, "the upload to volume %s/%s failed, so its services wait for the next deploy", project, name);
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
    json_t *seed = json_array_get(pending, i), *rows = list_volumes(ctl, json_text(seed, "project"), NULL, err);
    struct volume_rows found = rows_of(rows, json_text(seed, "name"));
    int rc = !rows ? -1 : found.awaiting ? send_to(ctl, seed, found.awaiting, err) : 0;
    json_decref(rows);
    if (rc < 0)
      return -1;
    sent += rc;
    if (!found.count || found.filling)
      continue;
    if (!json_object_size(json_object_get(seed, "uploads")))
      fprintf(stderr, "warning: volume %s/%s was created by another deploy, so %s was not uploaded\n", json_text(seed, "project"),
              json_text(seed, "name"), CLEAN(json_text(seed, "folder")));
    json_array_remove(pending, i);
  }
  return sent;
}

/* A record that can't be read counts as ended: following it reports why. */
static bool is_running(struct ctl *ctl, const char *deploy) {
  static const struct api_collection deploys = {"/api/v1/deploys", "a valid deploy ID"};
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
      ctl_say(ctl, "volume %s/%s  waiting for its service to be scheduled: see `orcactl status`\n", json_text(seed, "project"),
              json_text(seed, "name"));
      fflush(stdout);
    }
    nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL);
  }
  json_each(seed, pending) fprintf(
      stderr, "warning: files were not uploaded to volume %s/%s, because no service that uses it is scheduled yet: deploy again once one is\n",
      json_text(seed, "project"), json_text(seed, "name"));
  return 0;
}

/* ---- after the deploy ---- */

/* Appends the notes of the set's volumes. Returns 1 if an existing volume lacks its changes. */
static int collect_notes(struct ctl *ctl, const struct spec_set *set, json_t *notes, struct err *err) {
  AUTO(walk_end) struct seed_walk w = walk_begin(set);
  bool undelivered = false;

  for (const Model__Volume *volume; (volume = next_seed(&w));) {
    const json_t *rows = rows_of_project(ctl, &w, err);
    if (!rows)
      return -1;

    json_each(row, rows) {
      if (strcmp(json_text(row, "name"), volume->source) != 0 || json_flag(row, "old") || !*json_text(row, "seed_note"))
        continue;
      json_array_append(notes, json_object_get(row, "seed_note"));
      undelivered |= json_flag(row, "in_use") && !json_flag(row, "awaits_seed") && !spec_seed_is_absent(volume);
    }
  }
  return undelivered;
}

bool seeds_verify(struct ctl *ctl, const struct spec_set *set, json_t *warnings) {
  AUTO_JSON json_t *notes = allocated(json_array());
  struct err err;
  int rc = collect_notes(ctl, set, notes, &err);

  /* The node's report that a conflict is resolved may still be on its way. */
  for (unsigned polls = 0; rc > 0 && polls < REPORT_POLLS; polls++) {
    nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL);
    json_array_clear(notes);
    rc = collect_notes(ctl, set, notes, &err);
  }

  if (rc < 0)
    fprintf(stderr, "warning: the directory sync was not verified (see `orcactl status`): %s\n", CLEAN(err.msg));
  json_array_extend(warnings, notes);
  json_each(note, notes) {
    if (ctl->output != CTL_JSON)
      fprintf(stderr, "%s: %s\n", rc > 0 ? "error" : "warning", CLEAN(json_as_text(note)));
  }
  return rc <= 0;
}

static const char *find_note(const json_t *rows, const char *service) {
  json_each(row, rows) json_each(user, json_object_get(row, "services")) {
    if (!json_flag(row, "old") && *json_text(row, "seed_note") && strcmp(json_as_text(user), service) == 0)
      return json_text(row, "seed_note");
  }
  return NULL;
}

int seeds_verify_rollback(struct ctl *ctl, const char *service, struct err *err) {
  const char *slash = strchr(service, '/');
  if (!slash)
    return err_set(err, ERR_INTERNAL, "the response contains no service");
  AUTO_FREE char *project = xasprintf("%.*s", (int)(slash - service), service);

  /* As after a deploy, a note may be outdated. */
  for (unsigned polls = 0;; polls++) {
    AUTO_JSON json_t *rows = list_volumes(ctl, project, NULL, err);
    if (!rows)
      return err_context(err, "verifying the rollback's files");

    const char *note = find_note(rows, slash + 1);
    if (!note)
      return 0;
    if (polls == REPORT_POLLS)
      return err_set(err, ERR_CONFLICT, "files were not restored: %s", note);
    nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL);
  }
}

/* ---- drift ---- */

/* Takes the cause. */
static void add_difference(json_t *differences, const json_t *row, json_t *cause) {
  json_t *field = json_sprintf("volume %s", json_text(row, "name"));
  json_array_append_new(differences, json_pack("{s:s, s:o, s:o}", "service", json_text(row, "project"), "field", field, "cause", cause));
}

static void add_reported(json_t *differences, const json_t *rows) {
  json_each(row, rows) {
    if (json_flag(row, "old"))
      continue;
    if (*json_text(row, "seed_note"))
      add_difference(differences, row, json_string(json_text(row, "seed_note")));
    if (*json_text(row, "seed_kept"))
      add_difference(differences, row, json_sprintf("keeps removed files: %s", json_text(row, "seed_kept")));
  }
}

static void add_compared(json_t *differences, const json_t *row, const json_t *report) {
  static const char *const causes[][2] = {{"updated", "lacks local changes"}, {"conflicts", "has conflicts"}, {"kept", "keeps removed files"}};

  for (size_t i = 0; i < sizeof causes / sizeof *causes; i++) {
    const json_t *list = json_object_get(report, causes[i][0]);
    const char *first = json_text(json_array_get(json_object_get(list, "files"), 0), "path");
    first = *first ? first : ".";

    if (json_int(list, "count") > 1)
      add_difference(differences, row, json_sprintf("%s: %s and %lld more", causes[i][1], first, json_int(list, "count") - 1));
    else if (list)
      add_difference(differences, row, json_sprintf("%s: %s", causes[i][1], first));
  }
}

static int compare_volume(struct ctl *ctl, struct seed_walk *w, const Model__Volume *volume, json_t *differences, struct err *err) {
  const json_t *all = rows_of_project(ctl, w, err);
  if (!all)
    return -1;

  AUTO(seed_directories_free) struct seed_directories one = {0};
  struct seed_directory *directory = &ARRAY_PUSH(one.list, one.count, one.capacity);
  *directory = (struct seed_directory){
      .project = project_of(w), .path = local_directory(w->set, volume), .volume = volume, .rows = existing_rows(all, volume->source)};
  const json_t *row = json_array_get(directory->rows, 0), *awaiting = rows_of(all, volume->source).awaiting;
  if (awaiting)
    add_difference(differences, awaiting, json_string("its directory has not been uploaded"));
  if (!row || !directory->path || spec_seed_is_absent(volume)) {
    add_reported(differences, directory->rows);
    return 0;
  }

  if (w->can_sync && seed_sync_compare(ctl, directory, err) < 0)
    return -1;
  if (!w->can_sync || directory->not_compared)
    add_difference(differences, row, json_string("could not be compared with its directory"));
  json_each(report, directory->reports) add_compared(differences, row, report);
  return 0;
}

int seeds_drift(struct ctl *ctl, const struct spec_set *set, json_t *differences, struct err *err) {
  AUTO(walk_end) struct seed_walk w = walk_begin(set);

  for (const Model__Volume *volume; (volume = next_seed(&w));)
    if (compare_volume(ctl, &w, volume, differences, err) < 0)
      return -1;
  return 0;
}

int seeds_reported_drift(struct ctl *ctl, json_t *differences, struct err *err) {
  AUTO_JSON json_t *reply = NULL;
  if (api_call(ctl, "GET", "/api/v1/volumes", NULL, &reply, err) < 0)
    return -1;

  add_reported(differences, json_object_get(reply, "volumes"));
  return 0;
}
