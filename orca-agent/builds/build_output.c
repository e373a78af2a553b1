#include "orca-agent/builds/build_output.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "orca-agent/builds/build_scope.h"
#include "proto/buildkit.pb-c.h"

#define TRACE "moby.buildkit.trace"
#define IMAGE_LOOKUP "internal] load metadata for "
#define TRACE_MAX ((size_t)1 << 20)
#define API_WITH_HEREDOCS 42u /* Docker 23 */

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

/* Build logs may be public, so they omit the random suffixes of tags. */
static void add_without_suffixes(struct buf *text, const char *line) {
  for (const char *name; (name = strstr(line, IMAGE_REF_BUILT));) {
    const char *tag = name + strcspn(name, ": \n"), *suffix = tag + strcspn(tag, "-@ \n");
    buf_add(text, line, (size_t)(suffix - line));
    line = suffix + strcspn(suffix, "@, \n");
  }
  buf_add_str(text, line);
}

/* Catches the images that the Dockerfile's text does not show, such as those of ONBUILD. */
static void check_scope(struct build_output *o, const char *step) {
  const char *lookup = strstr(step, IMAGE_LOOKUP);
  if (!o->order || !lookup)
    return;

  const char *image = lookup + strlen(IMAGE_LOOKUP);
  if (build_scope_excludes(o->order->name, image)) {
    o->out_of_scope = true;
    snprintf(o->error, sizeof o->error, BUILD_SCOPE_REFUSAL, image);
  }

  for (size_t i = 0; i < o->order->n_bases; i++) {
    if (!image_ref_same(PB_STR(o->order->bases[i]->key), image))
      continue;

    o->out_of_scope = true;
    snprintf(o->error, sizeof o->error, "base image %.200s would come from outside the project: write its name literally in the Dockerfile", image);
  }
}

static void read_progress(struct build_output *o, const Buildkit__Progress *p, struct buf *text) {
  for (size_t i = 0; i < p->n_steps; i++)
    check_scope(o, PB_STR(p->steps[i]->name));
  if (o->out_of_scope)
    return;

  for (size_t i = 0; i < p->n_steps; i++)
    if ((p->steps[i]->started || p->steps[i]->cached) && is_new(o, PB_STR(p->steps[i]->digest))) {
      add_without_suffixes(text, PB_STR(p->steps[i]->name));
      buf_add_str(text, PB_GET(p->steps[i], cached, false) ? " (cached)\n" : "\n");
    }
  for (size_t i = 0; i < p->n_steps && !o->failed_step[0]; i++)
    if (*PB_STR(p->steps[i]->error) && !strstr(p->steps[i]->error, "context canceled")) /* as the others are, once one has failed */
      snprintf(o->failed_step, sizeof o->failed_step, "%.199s", PB_STR(p->steps[i]->name));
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

/* Docker 20.10 begins with where in BuildKit it has failed, which would fill a commit's status. */
static const char *without_preamble(const char *error) {
  static const char *const parts[] = {"failed to solve with frontend dockerfile.v0: ", "failed to create LLB definition: "};
  for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
    if (strncmp(error, parts[i], strlen(parts[i])) == 0)
      error += strlen(parts[i]);
  return error;
}

void build_output_read(struct build_output *o, const json_t *line, struct buf *text) {
  const char *error = without_preamble(json_text(line, "error"));
  const char *image = json_text(json_object_get(line, "aux"), "ID");
  if (strcmp(json_text(line, "id"), TRACE) == 0)
    read_trace(o, json_text(line, "aux"), text);
  add_without_suffixes(text, json_text(line, "stream")); /* warnings of the engine */
  if (image_ref_is_id(image))
    snprintf(o->image, sizeof o->image, "%s", image);
  if (*error && !o->error[0]) {
    size_t len = strlen(error); /* a step's error has its whole command, and the exit code behind it */
    if (len < sizeof o->error)
      snprintf(o->error, sizeof o->error, "%.511s", error);
    else
      snprintf(o->error, sizeof o->error, "%.300s ... %.200s", error, error + len - 200);
    pb_make_utf8(o->error);
  }
}

/* ---- causes ---- */

/* Returns the number of the first RUN, COPY or ADD line with a heredoc, or 0. */
static unsigned find_heredoc(const char *text, size_t len) {
  unsigned number = 1;
  for (const char *end = text + len; text < end; number++) {
    const char *stop = memchr(text, '\n', (size_t)(end - text));
    size_t n = (size_t)((stop ? stop : end) - text);
    char line[1024];
    snprintf(line, sizeof line, "%.*s", n < sizeof line ? (int)n : (int)sizeof line - 1, text);
    const char *word = line + strspn(line, " \t"), *mark = strstr(word, "<<");
    bool takes = strncasecmp(word, "RUN ", 4) == 0 || strncasecmp(word, "COPY ", 5) == 0 || strncasecmp(word, "ADD ", 4) == 0;
    if (takes && mark && (isalpha((uint8_t)mark[2]) || (mark[2] && strchr("-\"'_", mark[2]))))
      return number;
    text += n + (stop != NULL);
  }
  return 0;
}

void build_output_explain(struct build_output *o, const struct build_setting *setting) {
  static const char remedy[] = "start the Dockerfile with `# syntax=docker/dockerfile:1`, or install";
  char said[sizeof o->error];
  memcpy(said, o->error, sizeof said);
  bool syntax = strcasestr(said, "parse error");
  unsigned heredoc = syntax && setting->api < API_WITH_HEREDOCS ? find_heredoc(setting->dockerfile, setting->dockerfile_len) : 0;
  if (strstr(said, "exit code: 137") || strstr(said, "did not complete successfully: cannot allocate memory"))
    snprintf(o->error, sizeof o->error,
             "a build step was killed, probably because it ran out of memory: raise [build] memory (currently %" PRIu64 " MiB)",
             setting->memory >> 20);
  else if (heredoc)
    snprintf(o->error, sizeof o->error,
             "line %u of the Dockerfile uses a heredoc, which Docker %.40s does not support: %s Docker 23 or newer (%.250s)", heredoc,
             setting->version, remedy, said);
  else if (syntax && strcasestr(said, "unknown flag"))
    snprintf(o->error, sizeof o->error, "%.250s: if the flag is newer than Docker %.40s, %s a newer Docker", said, setting->version, remedy);
  else if (o->failed_step[0] && !strstr(said, "exit code: ")) /* the error of a pull does not name the image */
    snprintf(o->error, sizeof o->error, "%.199s: %.300s", o->failed_step, said);

  AUTO_BUF struct buf redacted = BUF_INIT(sizeof o->error);
  add_without_suffixes(&redacted, o->error);
  snprintf(o->error, sizeof o->error, "%.511s", buf_str(&redacted));
  pb_make_utf8(o->error);
}
