/* The state and helpers that the languages' detectors share. Inside common/application only. Threads: one owner. */
#ifndef ORCA_COMMON_APPLICATION_DETECTION_H
#define ORCA_COMMON_APPLICATION_DETECTION_H

#include "common/application/application.h"

#define MANIFEST_MAX ((size_t)1 << 20) /* of a file that is parsed */
#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define LIST(...) ((const char *const[]){__VA_ARGS__, NULL})

struct detection {
  const struct file_source *source;
  const struct application_settings *settings;
  struct procfile procfile;
  struct application *application; /* the result. Its command starts as the Procfile's `web`, or NULL */
  json_t *values;                  /* for the template */
  json_t *texts;                   /* the files that were read */
  size_t bytes_read;
  struct err read_error; /* the first one, which fails the detection */
};

struct language {
  const char *template;
  const char *start_advice; /* how to define a start command, besides a Procfile */
  int (*detect)(struct detection *d, struct err *err);
};
extern const struct language language_node, language_python, language_go;

bool detection_has(const struct detection *d, const char *path);
/* Returns the first of the paths that exists, or NULL. The list ends with NULL. */
const char *detection_find(const struct detection *d, const char *const *paths);
/* Returns the file's text, borrowed from `d`. Returns "" if it is missing, or after setting `read_error`. */
const char *detection_read(struct detection *d, const char *path);
/* Returns the first line that is neither blank nor a comment, up to its first blank. The caller frees it. */
char *detection_read_word(struct detection *d, const char *path);

void detection_set(struct detection *d, const char *name, const char *value);
void detection_set_flag(struct detection *d, const char *name, bool value);
/* Sets `manifests` to a COPY instruction for those of the files that exist, and one for each directory. options: "" or "--chown=… ". */
void detection_set_manifests(struct detection *d, const char *options, const char *const *paths);
void detection_warn(struct detection *d, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* Returns whether the text has one of the package names as a whole word, in any case. */
bool text_mentions(const char *text, const char *const *names);
bool text_contains_any(const char *text, const char *const *parts);
/* Returns whether the text is a short relative path that needs no quoting in a shell or a Dockerfile. */
bool text_is_plain_path(const char *text);
/* Returns the next line's first nonblank character and advances *cursor, or returns NULL at the end. */
const char *text_next_line(const char **cursor);

#endif
