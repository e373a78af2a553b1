/* What all steps of reading share: files, paths, notes and faults. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/compose/reader.h"
#include "common/json.h"
#include "common/text_elide.h"

#define FILES_MAX 2000
#define BYTES_MAX ((size_t)16 << 20)
#define NOTES_MAX 1000

const char *compose_shown(const struct compose *c, const char *path) {
  return tree_take(c->tree, path_join(c->input->shown ? c->input->shown : ".", path));
}

const char *compose_path(struct compose *c, const struct tree_node *at, const char *path) {
  const char *home = *path == '~' ? json_text_or_null(c->input->environment, "HOME") : NULL;
  if (home)
    return tree_take(c->tree, path_join(home, path + 1 + strspn(path + 1, "/")));
  return tree_take(c->tree, path_join(at && at->file ? at->file->folder : ".", path));
}

int compose_read_file(struct compose *c, const char *path, struct buf *to) {
  if (++c->files_read > FILES_MAX || c->bytes_read > BYTES_MAX)
    return err_set(c->err, ERR_TOO_LARGE, "%s: exceeds the limit of %d files or %zu MiB: check for circular includes", compose_shown(c, path),
                   FILES_MAX, BYTES_MAX >> 20);
  if (file_source_read_text(c->input->source, path, to, c->err) < 0)
    return -1;
  c->bytes_read += to->len;
  return 0;
}

static json_t *message(const char *text) {
  char copy[1024];
  snprintf(copy, sizeof copy, "%s", text);
  pb_make_utf8(copy);
  return json_string(copy);
}

void compose_note(struct compose *c, const struct tree_node *at, const char *service, const char *key, bool left_out, const char *meaning,
                  const char *advice) {
  size_t count = json_array_size(c->notes);
  if (count > NOTES_MAX)
    return;
  if (count == NOTES_MAX) {
    left_out = true;
    meaning = "further differences are not listed";
    advice = "fix the ones above first";
  }
  json_array_append_new(c->notes, json_pack("{s:o, s:i, s:o, s:o, s:o, s:o, s:b}", "file", message(at && at->file ? at->file->name : ""), "line",
                                            at ? (int)at->line : 0, "service", message(service), "key", message(key), "meaning", message(meaning),
                                            "advice", message(advice), "left_out", left_out));
}

struct tree_node *compose_refuse(struct compose *c, const struct tree_node *at, const char *fmt, ...) {
  char why[sizeof c->err->msg];
  va_list ap;
  va_start(ap, fmt);
  text_vformat_elided(why, sizeof why, fmt, ap);
  va_end(ap);
  err_set(c->err, ERR_INVALID, "%s", why);
  if (at && at->file)
    err_context(c->err, "%s:%u", at->file->name, at->line);
  return NULL;
}
