#include "orca-agent/backup/restic_output.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "orca-agent/docker/docker_parse.h"

#define KEPT_MAX 100000u

void restic_output_init(struct restic_output *out) {
  *out = (struct restic_output){.lines = DOCKER_LINES_INIT};
}

void restic_output_fini(struct restic_output *out) {
  free_strings(out->kept, out->kept_count);
  docker_lines_fini(&out->lines);
}

static void add_kept(struct restic_output *out, const json_t *snapshot) {
  const char *id = json_text_or_null(snapshot, "short_id");
  if (!id || strlen(id) >= 16 || out->kept_count >= KEPT_MAX)
    return;
  out->kept = xreallocarray(out->kept, out->kept_count + 1, sizeof *out->kept);
  out->kept[out->kept_count++] = xstrdup(id);
}

/* The answer of `forget`: a group for each host. */
static void read_groups(struct restic_output *out, const json_t *groups) {
  json_each(group, groups) json_each(snapshot, json_object_get(group, "keep")) add_kept(out, snapshot);
}

static void read_summary(struct restic_output *out, const json_t *line) {
  const char *id = json_text_or_null(line, "snapshot_id");
  json_int_t size = json_int(line, "total_bytes_processed"), added = json_int(line, "data_added");
  if (id && strlen(id) >= 8)
    snprintf(out->snapshots[out->repository], sizeof out->snapshots[0], "%.8s", id);
  out->size = size > 0 ? (uint64_t)size : 0;
  if (out->repository == 0)
    out->added = added > 0 ? (uint64_t)added : 0;
}

static bool on_line(void *arg, const char *text, size_t len) {
  struct restic_output *out = arg;
  json_t *line = docker_parse_json(text, len);
  const char *type = json_text_or_null(line, "message_type");
  if (json_is_array(line)) {
    read_groups(out, line);
  } else if (type && strcmp(type, "summary") == 0) {
    read_summary(out, line);
  } else if (type && strcmp(type, "status") == 0) {
    double done = json_number_value(json_object_get(line, "percent_done"));
    out->percent = done >= 0 && done <= 1 ? (unsigned)(done * 100) : 0;
  }
  json_decref(line);
  return true;
}

bool restic_output_feed(struct restic_output *out, size_t repository, const uint8_t *data, size_t len) {
  unsigned before = out->percent;
  out->repository = repository;
  if (!docker_lines_feed(&out->lines, data, len, on_line, out)) {
    docker_lines_fini(&out->lines); /* a line that is too long: what follows it is read again */
    out->lines = DOCKER_LINES_INIT;
  }
  return out->percent != before;
}
