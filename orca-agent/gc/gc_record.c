#include "orca-agent/gc/gc_record.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"

#define SAVE_AFTER_MS INT64_C(3600000) /* a later use is written at most this often */

static size_t place_of(const struct gc_record *r, const char *key, bool *found) {
  size_t from = 0, to = r->count;
  *found = false;
  while (from < to) {
    size_t middle = (from + to) / 2;
    int order = strcmp(r->list[middle].key, key);
    if (!order) {
      *found = true;
      return middle;
    }
    if (order < 0)
      from = middle + 1;
    else
      to = middle;
  }
  return from;
}

struct gc_used *gc_record_find(const struct gc_record *r, const char *key) {
  bool found;
  size_t at = place_of(r, key, &found);
  return found ? &r->list[at] : NULL;
}

static void insert(struct gc_record *r, size_t at, const char *key, const char *repository, int64_t now_ms) {
  if (r->count >= GC_RECORDS_MAX)
    return;
  r->list = xgrow(r->list, &r->size, r->count + 1, sizeof *r->list);
  memmove(&r->list[at + 1], &r->list[at], (r->count - at) * sizeof *r->list);
  r->list[at] = (struct gc_used){xstrdup(key), xstrdup(repository), now_ms, true};
  r->count++;
  r->changed = true;
}

void gc_record_use(struct gc_record *r, const char *key, const char *repository, int64_t now_ms) {
  bool found;
  size_t at = place_of(r, key, &found);
  if (!*key || strpbrk(key, " \t\n") || strpbrk(repository, " \t\n"))
    return;
  if (!found) {
    insert(r, at, key, repository, now_ms);
    return;
  }
  struct gc_used *used = &r->list[at];
  if (now_ms - used->used_ms > SAVE_AFTER_MS)
    r->changed = true;
  used->used_ms = now_ms;
  used->exists = true;
  if (!*repository || *used->repository)
    return;
  free(used->repository);
  used->repository = xstrdup(repository);
  r->changed = true;
}

void gc_record_forget_missing(struct gc_record *r) {
  size_t kept = 0;
  for (size_t i = 0; i < r->count; i++) {
    if (r->list[i].exists) {
      r->list[kept++] = r->list[i];
      continue;
    }
    free(r->list[i].key);
    free(r->list[i].repository);
    r->changed = true;
  }
  r->count = kept;
}

void gc_record_open(struct gc_record *r, const char *dir) {
  char key[400], repository[520];
  int64_t used_ms;
  *r = (struct gc_record){0};
  snprintf(r->path, sizeof r->path, "%.4000s/used", dir);
  snprintf(r->temporary, sizeof r->temporary, "%.4000s/used.new", dir);
  FILE *f = fopen(r->path, "re");
  if (!f)
    return;
  while (fscanf(f, "%399s %" SCNd64 " %519s ", key, &used_ms, repository) == 3)
    gc_record_use(r, key, strcmp(repository, "-") == 0 ? "" : repository, used_ms);
  (void)fclose(f);
  r->changed = false;
}

void gc_record_free(struct gc_record *r) {
  for (size_t i = 0; i < r->count; i++) {
    free(r->list[i].key);
    free(r->list[i].repository);
  }
  free(r->list);
  r->list = NULL;
  r->count = r->size = 0;
}

int gc_record_save(struct gc_record *r, struct err *err) {
  if (!r->changed)
    return 0;
  FILE *f = fopen(r->temporary, "we");
  if (!f)
    return err_errno(err, errno, "%s", r->temporary);
  bool failed = false;
  for (size_t i = 0; i < r->count; i++)
    failed |= fprintf(f, "%s %" PRId64 " %s\n", r->list[i].key, r->list[i].used_ms, *r->list[i].repository ? r->list[i].repository : "-") < 0;
  failed |= fclose(f) != 0;
  if (failed || rename(r->temporary, r->path) < 0)
    return err_errno(err, errno, "%s", r->path);
  r->changed = false;
  return 0;
}
