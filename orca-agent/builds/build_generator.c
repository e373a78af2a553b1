#include "orca-agent/builds/build_generator.h"

#include <string.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/application/application.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/context/builder.h"
#include "common/json.h"

/* ---- the context as a file source ---- */

struct index_source {
  struct file_source source;
  const struct context_index *index;
};

static const struct context_index *index_of(const struct file_source *source) {
  return ((const struct index_source *)source)->index;
}

static int describe(const struct file_source *source, const char *path, struct file_facts *ret, struct err *err) {
  const struct context_file *file = context_index_find(index_of(source), path);
  (void)err;
  *ret = (struct file_facts){.kind = FILE_KIND_ABSENT};

  if (strcmp(path, ".") == 0 || (file && S_ISDIR(file->mode)))
    ret->kind = FILE_KIND_FOLDER;
  else if (file)
    *ret = (struct file_facts){.kind = file->link ? FILE_KIND_LINK : FILE_KIND_REGULAR, .size = file->size};
  return 0;
}

static int read_file(const struct file_source *source, const char *path, struct buf *to, struct err *err) {
  const struct context_file *file = context_index_find(index_of(source), path);
  if (!file || !S_ISREG(file->mode))
    return err_set(err, ERR_UNPROCESSABLE, "%.200s is not a regular file: replace it with one, or add a Dockerfile", path);
  if (buf_add(to, file->data, file->size) < 0)
    return err_set(err, ERR_TOO_LARGE, "%.200s is larger than %zu MiB: add a Dockerfile", path, to->cap >> 20);
  return 0;
}

/* A directory's contents follow it in the index. */
static int list(const struct file_source *source, const char *path, char ***ret, size_t *ret_count, struct err *err) {
  const struct context_index *index = index_of(source);
  const struct context_file *directory = strcmp(path, ".") == 0 ? NULL : context_index_find(index, path);
  size_t capacity = 0;
  (void)err;
  *ret = NULL;
  *ret_count = 0;

  for (size_t i = directory ? (size_t)(directory - index->files) + 1 : 0; i < index->count; i++) {
    const char *name = path_below(path, index->files[i].path);
    if (!name)
      break;
    if (!strchr(name, '/'))
      ARRAY_PUSH(*ret, *ret_count, capacity) = xstrdup(name);
  }
  return 0;
}

static char *locate(const struct file_source *source, const char *path) {
  (void)source;
  (void)path;
  return NULL;
}

/* ---- generation ---- */

static int generate(const struct file_source *source, const Node__BuildImage *order, struct application *ret, struct err *err) {
  AUTO_JSON json_t *args = allocated(json_array());
  AUTO_JSON json_t *secrets = allocated(json_array());
  for (size_t i = 0; i < order->n_args; i++)
    json_array_append_new(args, json_string(PB_STR(order->args[i]->key)));
  for (size_t i = 0; i < order->n_secrets; i++)
    json_array_append_new(secrets, json_string(PB_STR(order->secrets[i]->name)));

  const struct application_settings settings = {.port = order->port, .has_command = order->sets_command, .args = args, .secrets = secrets};
  return application_generate(source, &settings, ret, err);
}

static void log_application(const struct application *application, struct buf *log) {
  buf_printf(log, "No Dockerfile was found. Generated one for %s:\n\n", application->summary);
  for (const char *line = application->dockerfile, *end; (end = strchr(line, '\n')); line = end + 1)
    buf_printf(log, "%s%.*s\n", end > line ? "    " : "", (int)(end - line), line);
  buf_add_byte(log, '\n');

  json_each(warning, application->warnings) {
    buf_printf(log, "warning: %s\n", json_as_text(warning));
  }
}

int build_generate(const struct context_index *context, const Node__BuildImage *order, bool has_nixpacks, struct buf *dockerfile, struct buf *log,
                   struct err *err) {
  const struct index_source files = {{describe, read_file, list, locate}, context};
  bool forced = builder_is(order->builder, BUILDER_GENERATED), supported = application_is_supported(&files.source, forced);
  if (forced && !supported)
    return err_set(err, ERR_UNPROCESSABLE,
                   "no Dockerfile, package.json, requirements.txt, pyproject.toml or go.mod was found: check `context` in [service.build], or remove "
                   "`builder` to use nixpacks");
  if (!builder_may_generate(order->builder) || !supported)
    return 0;
  if (!forced && has_nixpacks && context_index_find(context, APPLICATION_NIXPACKS_FILE))
    return 0;

  AUTO(application_free) struct application application = {0};
  if (generate(&files.source, order, &application, err) < 0)
    return -1;
  if (buf_add_str(dockerfile, application.dockerfile) < 0)
    return err_set(err, ERR_MEMORY, "out of memory for the Dockerfile");

  log_application(&application, log);
  return 1;
}
