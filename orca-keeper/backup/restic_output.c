#include "orca-keeper/backup/restic_output.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "orca-keeper/backup/snapshot_tags.h"

#define VOLUMES "/volumes/"
#define NO_CONFIG "Is there a repository at the following location?" /* follows every reason why its configuration can't be read */

static bool is_id(const char *text) {
  size_t len = strspn(text, "0123456789abcdef");
  return len >= RESTIC_SHORT_ID_LEN && len <= RESTIC_ID_LEN && !text[len];
}

static uint64_t bytes_of(const json_t *object, const char *key) {
  return json_int(object, key) > 0 ? (uint64_t)json_int(object, key) : 0;
}

/* ---- backup ---- */

void restic_save_fini(struct restic_save *save) {
  for (size_t i = 0; i < save->doubt_count; i++)
    free(save->doubts[i]);
  *save = (struct restic_save){0};
}

/* Before 0.17 the error is Go's value: with "Err", a number of errno, or without any member. */
static void read_error(struct restic_save *save, const json_t *line) {
  const json_t *error = json_object_get(line, "error");
  const char *item = json_text(line, "item"), *message = json_text(error, "message");
  if (strcmp(json_text(line, "during"), "scan") == 0) /* the scan only estimates the size */
    return;
  if (json_int(error, "Err") == ENOENT || strstr(message, "no such file or directory"))
    save->vanished++;
  else if (!json_int(error, "Err") && !*message && strncmp(item, VOLUMES, strlen(VOLUMES)) == 0 && save->doubt_count < RESTIC_DOUBTS_MAX)
    save->doubts[save->doubt_count++] = xstrdup(item);
  else if (save->unreadable++ == 0)
    snprintf(save->first_unreadable, sizeof save->first_unreadable, "%.190s", *message ? message : item);
}

static void read_save_line(struct restic_save *save, const json_t *line) {
  const char *type = json_text(line, "message_type");
  if (strcmp(type, "summary") == 0 && is_id(json_text(line, "snapshot_id"))) {
    snprintf(save->snapshot, sizeof save->snapshot, "%.8s", json_text(line, "snapshot_id"));
    save->size = bytes_of(line, "total_bytes_processed");
    save->added = bytes_of(line, "data_added");
  } else if (strcmp(type, "status") == 0) {
    double done = json_number_value(json_object_get(line, "percent_done"));
    save->percent = done >= 0 && done <= 1 ? (unsigned)(done * 100) : 0;
  } else if (strcmp(type, "error") == 0) {
    read_error(save, line);
  }
}

void restic_read_save(struct restic_save *save, struct buf *text) {
  size_t at = 0;
  for (const uint8_t *end; at < text->len && (end = memchr(text->data + at, '\n', text->len - at)); at = (size_t)(end - text->data) + 1) {
    const uint8_t *start = memchr(text->data + at, '{', (size_t)(end - text->data) - at); /* 0.14 may begin a line with an escape sequence */
    json_t *line = start ? json_loadb((const char *)start, (size_t)(end - start), 0, NULL) : NULL;
    read_save_line(save, line);
    json_decref(line);
  }
  buf_consume(text, at);
}

/* ---- config, snapshots, ls ---- */

bool restic_read_config(const char *text, char id[RESTIC_ID_LEN + 1]) {
  json_t *config = json_loads(text, 0, NULL);
  bool found = is_id(json_text(config, "id"));
  if (found)
    snprintf(id, RESTIC_ID_LEN + 1, "%s", json_text(config, "id"));
  json_decref(config);
  return found;
}

/* Unix ms of "2026-01-02T03:04:05.678+01:00", to the second. 0: it is no such text. */
static int64_t time_of(const char *text) {
  struct tm tm = {0}, zone = {0};
  const char *rest = strptime(text, "%Y-%m-%dT%H:%M:%S", &tm);
  if (!rest || !strptime(rest + strspn(rest, ".0123456789"), "%z", &zone))
    return 0;
  return ((int64_t)timegm(&tm) - zone.tm_gmtoff) * 1000;
}

static int by_time(const void *a, const void *b) {
  const Node__BackupSnapshot *x = *(Node__BackupSnapshot *const *)a, *y = *(Node__BackupSnapshot *const *)b;
  if (x->time_ms != y->time_ms)
    return x->time_ms < y->time_ms ? -1 : 1;
  return x->number != y->number ? x->number < y->number ? -1 : 1 : strcmp(x->id, y->id);
}

bool restic_read_snapshots(const char *text, Node__RepositoryState *to) {
  json_t *list = json_loads(text, JSON_DECODE_ANY, NULL);
  bool valid = json_is_array(list) || json_is_null(list);
  to->snapshots = xreallocarray(to->snapshots, json_array_size(list), sizeof *to->snapshots);
  json_each(one, list) {
    int64_t time_ms = time_of(json_text(one, "time"));
    if (strcmp(json_text(one, "hostname"), "orca") != 0) /* somebody else's */
      continue;
    if (!is_id(json_text(one, "id")) || time_ms <= 0) {
      valid = false;
      continue;
    }
    Node__BackupSnapshot *s = to->snapshots[to->n_snapshots++] = pb_new(&node__backup_snapshot__descriptor);
    s->id = xstrndup(json_text(one, "id"), RESTIC_SHORT_ID_LEN);
    PB_SET(s, time_ms, time_ms);
    PB_SET(s, size, bytes_of(json_object_get(one, "summary"), "total_bytes_processed"));
    json_each(tag, json_object_get(one, "tags")) snapshot_read_tag(json_as_text(tag), s);
  }
  json_decref(list);
  qsort(to->snapshots, to->n_snapshots, sizeof *to->snapshots, by_time);
  return valid;
}

void restic_add_saved(const struct restic_save *save, char *const *tags, size_t tag_count, int64_t started_ms, Node__RepositoryState *to) {
  for (size_t i = 0; i < to->n_snapshots; i++)
    if (strcmp(to->snapshots[i]->id, save->snapshot) == 0)
      return;

  Node__BackupSnapshot *s = pb_new(&node__backup_snapshot__descriptor);
  s->id = xstrdup(save->snapshot);
  PB_SET(s, time_ms, started_ms);
  PB_SET(s, size, save->size);
  for (size_t i = 0; i < tag_count; i++)
    snapshot_read_tag(tags[i], s);

  to->snapshots = xreallocarray(to->snapshots, to->n_snapshots + 1, sizeof *to->snapshots);
  to->snapshots[to->n_snapshots++] = s;
  qsort(to->snapshots, to->n_snapshots, sizeof *to->snapshots, by_time);
}

void restic_read_volumes(const char *text, Node__BackupSnapshot *to) {
  for (size_t len; *text; text += len + (text[len] != 0)) {
    len = strcspn(text, "\n");
    json_t *line = json_loadb(text, len, 0, NULL);
    const char *path = json_text(line, "path");
    if (strcmp(json_text(line, "type"), "dir") == 0 && strncmp(path, VOLUMES, strlen(VOLUMES)) == 0)
      snapshot_add_volume(to, path + strlen(VOLUMES));
    json_decref(line);
  }
}

/* ---- errors ---- */

bool restic_says_missing(const char *errors) {
  static const char *const reasons[] = {"repository does not exist", "specified key does not exist", "specified bucket does not exist",
                                        "no such file or directory"};
  for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++)
    if (strstr(errors, reasons[i]))
      return strstr(errors, NO_CONFIG) != NULL;
  return false;
}

bool restic_says_wrong_password(const char *errors) {
  return strstr(errors, "wrong password or no key found") != NULL;
}

/* restic's own reason begins with "Fatal: ". With --json, 0.18 puts it into an object. */
void restic_reason(const char *errors, char out[RESTIC_REASON_MAX]) {
  const char *found = errors;
  for (const char *next = errors; (next = strstr(next, "Fatal: ")); next += 7)
    found = next + 7;
  if (restic_says_wrong_password(found))
    found = "the repository belongs to another cluster, or its key is corrupt";
  else if (!*found)
    found = "no reason was given";
  const char *end = strstr(found, NO_CONFIG);
  size_t len = end ? (size_t)(end - found) : strlen(found);
  while (len && found[len - 1] == ' ')
    len--;
  if (len >= 2 && strncmp(found + len - 2, "\"}", 2) == 0)
    len -= 2;
  snprintf(out, RESTIC_REASON_MAX, "%.*s", len < RESTIC_REASON_MAX ? (int)len : (int)RESTIC_REASON_MAX - 1, found);
}
