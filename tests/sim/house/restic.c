#include "tests/sim/house/restic.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/bus/pb.h"
#include "common/json.h"

#define STEP(name) KEEPER__STEP_KIND__STEP_##name
#define REPOSITORIES_MAX 16
#define SNAPSHOTS_MAX 256

struct repository {
  char path[32];
  bool on_disk;
};

static struct {
  bool unmounted;
  struct repository repositories[REPOSITORIES_MAX];
  struct restic_snapshot snapshots[SNAPSHOTS_MAX];
  size_t repository_count, snapshot_count;
} r;

void restic_end(void) {
  for (size_t i = 0; i < r.snapshot_count; i++)
    json_decref(r.snapshots[i].listed);
  memset(&r, 0, sizeof r);
}

void restic_mount(bool mounted) {
  r.unmounted = !mounted;
}

const struct restic_snapshot *restic_find(const char *id) {
  size_t number = strtoul(id, NULL, 16);
  return number && number <= r.snapshot_count ? &r.snapshots[number - 1] : NULL;
}

/* Its number; 0: there is none. */
static size_t find_repository(const char *path) {
  for (size_t i = 0; i < r.repository_count; i++)
    if (strcmp(r.repositories[i].path, path) == 0 && r.repositories[i].on_disk != r.unmounted)
      return i + 1;
  return 0;
}

static bool is_in(const struct restic_snapshot *s, const char *path) {
  return s && !s->forgotten && s->on_disk != r.unmounted && strcmp(s->path, path) == 0;
}

static json_t *fail(Keeper__StepEnd *end, const char *output) {
  PB_SET(end, exit_code, 1);
  end->output = PB_BORROW(output);
  return NULL;
}

static json_t *save(const char *path, const Keeper__BackupStep *step, uint64_t content, int64_t wall_ms) {
  char time[32];
  struct tm tm;
  if (r.snapshot_count == SNAPSHOTS_MAX)
    abort();
  struct restic_snapshot *s = &r.snapshots[r.snapshot_count++];
  *s = (struct restic_snapshot){.on_disk = !r.unmounted, .content = content};
  snprintf(s->id, sizeof s->id, "%08x", (unsigned)r.snapshot_count);
  snprintf(s->path, sizeof s->path, "%s", path);
  strftime(time, sizeof time, "%Y-%m-%dT%H:%M:%S+00:00", gmtime_r(&(time_t){wall_ms / 1000}, &tm));
  s->listed = json_pack("{s:s, s:s, s:s, s:o}", "id", s->id, "time", time, "hostname", "orca", "tags", json_strings(step->words, step->n_words));
  return json_pack("{s:s, s:s}", "message_type", "summary", "snapshot_id", s->id);
}

static json_t *list(const char *path) {
  json_t *all = json_array();
  for (size_t i = 0; i < r.snapshot_count; i++)
    if (is_in(&r.snapshots[i], path))
      json_array_append(all, r.snapshots[i].listed);
  return all;
}

static void create_repository(const char *path) {
  if (r.repository_count == REPOSITORIES_MAX)
    abort();
  snprintf(r.repositories[r.repository_count].path, sizeof r.repositories[0].path, "%s", path);
  r.repositories[r.repository_count++].on_disk = !r.unmounted;
}

static json_t *run_in_repository(const char *path, const Keeper__BackupStep *step, struct engine_volume *copy, int64_t wall_ms,
                                 Keeper__StepEnd *end) {
  const struct restic_snapshot *named = step->n_words ? restic_find(step->words[0]) : NULL;
  if (step->kind == STEP(READ_CONFIG))
    return json_pack("{s:o}", "id", json_sprintf("%064zx", find_repository(path)));
  if (step->kind == STEP(FIND_WITNESS))
    return fail(end, "Fatal: wrong password or no key found");
  if (step->kind == STEP(SAVE))
    return save(path, step, copy->content, wall_ms);
  if (step->kind == STEP(LIST))
    return list(path);
  if (step->kind == STEP(RESTORE) && !is_in(named, path))
    return fail(end, "Fatal: no matching ID found");
  if (step->kind == STEP(RESTORE) && copy)
    copy->content = named->content;
  for (size_t i = 0; step->kind == STEP(FORGET) && i < step->n_words; i++)
    r.snapshots[restic_find(step->words[i]) - r.snapshots].forgotten = true;
  return NULL;
}

json_t *restic_run(const Node__BackupTask *task, const Keeper__BackupStep *step, struct engine_volume *copy, int64_t wall_ms, Keeper__StepEnd *end) {
  const char *path = step->kind == STEP(FIND_WITNESS) ? step->words[0] : PB_STR(task->path);
  if (step->kind == STEP(START)) {
    PB_SET(end, mounted, !r.unmounted);
    end->container = PB_BORROW("restic");
  } else if (step->kind == STEP(CLEAR) && copy) {
    copy->content = CONTENT_PARTIAL;
  } else if (step->kind == STEP(INIT) && !find_repository(path)) {
    create_repository(path);
  } else if (step->kind >= STEP(READ_CONFIG) && step->kind != STEP(CLEAR) && step->kind != STEP(SYNC) && step->kind != STEP(SNAPSHOT)) {
    return find_repository(path) ? run_in_repository(path, step, copy, wall_ms, end)
                                 : fail(end, "Fatal: no such file or directory Is there a repository at the following location?");
  }
  return NULL;
}
