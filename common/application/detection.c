#include "common/application/detection.h"

#include <ctype.h>
#include <stdarg.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/string_match.h"

#define READ_MAX ((size_t)32 << 20) /* of all files together, since lock files are large */
#define PLAIN_PATH_MAX 100
#define UTF8_MARK "\xef\xbb\xbf"

bool detection_has(const struct detection *d, const char *path) {
  return file_source_kind(d->source, path) != FILE_KIND_ABSENT;
}

const char *detection_find(const struct detection *d, const char *const *paths) {
  while (*paths && !detection_has(d, *paths))
    paths++;
  return *paths;
}

const char *detection_read(struct detection *d, const char *path) {
  const char *known = json_text_or_null(d->texts, path);
  if (known)
    return known;

  enum file_kind kind = file_source_kind(d->source, path);
  if (d->read_error.code != ERR_NONE || (kind != FILE_KIND_REGULAR && kind != FILE_KIND_LINK))
    return "";
  if (kind == FILE_KIND_LINK) {
    (void)err_set(&d->read_error, ERR_UNPROCESSABLE, "%.200s is a symbolic link: replace it with a regular file, or add a Dockerfile", path);
    return "";
  }

  AUTO_BUF struct buf text = BUF_INIT(READ_MAX);
  struct err err;
  if (file_source_read_text(d->source, path, &text, &err) < 0) {
    d->read_error = err;
    return "";
  }

  d->bytes_read += text.len;
  if (d->bytes_read > READ_MAX) {
    (void)err_set(&d->read_error, ERR_TOO_LARGE, "%.200s: the manifests and lock files exceed %zu MiB: add a Dockerfile", path, READ_MAX >> 20);
    return "";
  }

  const char *start = buf_str(&text);
  json_t *kept = allocated(json_string_nocheck(starts_with(start, UTF8_MARK) ? start + strlen(UTF8_MARK) : start));
  json_object_set_new_nocheck(d->texts, path, kept);
  return json_text(d->texts, path);
}

char *detection_read_word(struct detection *d, const char *path) {
  const char *cursor = detection_read(d, path);
  for (const char *line; (line = text_next_line(&cursor));)
    if (*line != '#')
      return xstrndup(line, strcspn(line, " \t\r\n#"));
  return xstrdup("");
}

void detection_set(struct detection *d, const char *name, const char *value) {
  json_object_set_new(d->values, name, allocated(json_string_nocheck(value)));
}

void detection_set_flag(struct detection *d, const char *name, bool value) {
  detection_set(d, name, value ? "true" : "");
}

void detection_set_manifests(struct detection *d, const char *options, const char *const *paths) {
  AUTO_BUF struct buf files = BUF_INIT(MANIFEST_MAX);
  AUTO_BUF struct buf directories = BUF_INIT(MANIFEST_MAX);
  for (; *paths; paths++) {
    enum file_kind kind = file_source_kind(d->source, *paths);
    if (kind == FILE_KIND_FOLDER)
      buf_printf(&directories, "\nCOPY %s%s %s", options, *paths, *paths);
    else if (kind != FILE_KIND_ABSENT)
      buf_printf(&files, "%s ", *paths);
  }

  AUTO_FREE char *instructions = xasprintf("COPY %s%s./%s", options, buf_str(&files), buf_str(&directories));
  detection_set(d, "manifests", instructions);
}

void detection_warn(struct detection *d, const char *fmt, ...) {
  va_list ap;
  va_start(ap, fmt);
  json_array_append_new(d->application->warnings, json_vsprintf(fmt, ap));
  va_end(ap);
}

static bool is_name_character(char c) {
  return isalnum((unsigned char)c) || c == '-' || c == '_' || c == '.';
}

bool text_mentions(const char *text, const char *const *names) {
  for (; *names; names++)
    for (const char *at = text; (at = strcasestr(at, *names)); at++)
      if ((at == text || !is_name_character(at[-1])) && !is_name_character(at[strlen(*names)]))
        return true;
  return false;
}

bool text_contains_any(const char *text, const char *const *parts) {
  while (*parts && !strstr(text, *parts))
    parts++;
  return *parts != NULL;
}

bool text_is_plain_path(const char *text) {
  size_t len = strspn(text, ALPHANUMERIC "._-/");
  return len && len <= PLAIN_PATH_MAX && !text[len] && *text != '/' && *text != '-' && !strstr(text, "..");
}

const char *text_next_line(const char **cursor) {
  const char *line = *cursor + strspn(*cursor, " \t\r\n");
  *cursor = line + strcspn(line, "\n");
  return *line ? line : NULL;
}
