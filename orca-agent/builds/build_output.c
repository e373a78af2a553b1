#include "orca-agent/builds/build_output.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "proto/buildkit.pb-c.h"

#define TRACE "moby.buildkit.trace"
#define TRACE_MAX ((size_t)1 << 20)

/* ---- BuildKit ---- */

/* Whether the step was not named before. */
static bool is_new(struct build_output *o, const char *digest) {
  uint64_t hash = 14695981039346656037u;
  for (; *digest; digest++)
    hash = (hash ^ (uint8_t)*digest) * 1099511628211u;
  for (size_t i = 0; i < o->step_count; i++)
    if (o->steps[i] == hash)
      return false;
  if (o->step_count < BUILD_STEPS_MAX)
    o->steps[o->step_count++] = hash;
  return true;
}

static void read_progress(struct build_output *o, const Buildkit__Progress *p, struct buf *text) {
  for (size_t i = 0; i < p->n_steps; i++)
    if ((p->steps[i]->started || p->steps[i]->cached) && is_new(o, PB_STR(p->steps[i]->digest)))
      buf_printf(text, "%s%s\n", PB_STR(p->steps[i]->name), PB_GET(p->steps[i], cached, false) ? " (cached)" : "");
  for (size_t i = 0; i < p->n_output; i++)
    buf_add(text, p->output[i]->text.data, p->output[i]->text.len);
}

static void read_trace(struct build_output *o, const char *base64, struct buf *text) {
  size_t len = strlen(base64), size = len / 4 * 3 + 3;
  uint8_t *data = len < TRACE_MAX ? xmalloc(size) : NULL;
  struct err err;
  Buildkit__Progress *p = data && crypto_from_base64(base64, len, data, size, &size) == 0
                              ? (Buildkit__Progress *)(void *)pb_unpack(&buildkit__progress__descriptor, data, size, &err)
                              : NULL;
  if (p) {
    read_progress(o, p, text);
    pb_free(p);
  }
  free(data);
}

/* ---- both builders ---- */

void build_output_read(struct build_output *o, const json_t *line, struct buf *text) {
  const char *stream = json_text(line, "stream"), *status = json_text(line, "status"), *error = json_text(line, "error");
  const char *image = json_text(json_object_get(line, "aux"), "ID");
  if (strcmp(json_text(line, "id"), TRACE) == 0)
    read_trace(o, json_text(line, "aux"), text);
  buf_add_str(text, stream);
  if (*status && !json_object_get(line, "progressDetail")) /* of a pull; its progress would be hundreds of lines */
    buf_printf(text, "%s\n", status);
  if (image_ref_is_id(image))
    snprintf(o->image, sizeof o->image, "%s", image);
  if (*error && !o->error[0]) {
    snprintf(o->error, sizeof o->error, "%.500s", error);
    pb_make_utf8(o->error);
  }
}

bool build_output_was_killed(const struct build_output *o) {
  return strstr(o->error, "returned a non-zero code: 137") || strstr(o->error, "exit code: 137");
}

bool build_output_needs_buildkit(const struct build_output *o) {
  return strstr(o->error, "BuildKit") || strstr(o->error, "buildkit");
}
