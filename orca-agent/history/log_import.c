#include "orca-agent/history/log_import.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "proto/node.pb-c.h"

static bool parse_name(const char *text, struct log_series *series) {
  struct log_segment_name *name = &series->last.name;
  char project[64], service[64];
  if (sscanf(text, "%63[^.].%63[^.].%" SCNu64 ".%" SCNd64 ".%12[^+.]+%63[^.]", project, service, &name->number, &name->created_ms, name->container,
             name->sidecar) < 5)
    return false;

  snprintf(series->service, sizeof series->service, "%s.%s", project, service);
  const char *suffix = strchr(text, '+');
  return name->created_ms > 0 && suffix && strcmp(suffix + 1, name->sidecar) == 0;
}

/* Adds the lines that follow the append's mark. After a downgrade, the history can already have a part of the container's log. */
static void add_lines(const Node__LogChunk *chunk, struct log_append *append) {
  const struct log_mark stored = append->mark;
  for (size_t i = 0; i < chunk->n_lines; i++) {
    const Node__LogLine *line = chunk->lines[i];
    bool err = line->err;
    if (line->ns <= 0 || line->ns <= stored.newest[err] || line->text.len > LOG_LINES_BUFFER ||
        log_batch_size(&append->lines) + 2 * LOG_LINES_BUFFER > LOG_BLOCK_MAX)
      continue;

    log_batch_add(&append->lines, &(struct log_line){line->ns, err, line->partial, line->text.data, line->text.len});
    log_mark_seen(&append->mark, err, line->ns);
  }
}

/* A file that was not written completely has nothing to import. */
static int import_file(struct log_store *store, const char *directory, const char *name, struct err *err) {
  struct log_series series = {0};
  if (!parse_name(name, &series))
    return 0;

  AUTO_FREE char *path = xasprintf("%s/%s", directory, name);
  AUTO_BUF struct buf packed = BUF_INIT(LOG_BLOCK_MAX);
  if (file_read(path, FILE_NO_LINK, &packed, err) < 0)
    return -1;
  AUTO_PB Node__LogChunk *chunk = (void *)pb_unpack(&node__log_chunk__descriptor, packed.data, packed.len, err);
  if (!chunk || !chunk->n_lines)
    return 0;

  if (log_store_open_series(store, &series, err) < 0)
    return -1;
  struct log_append append = {.mark = log_block_mark(&series.last.summary), .end = true};
  add_lines(chunk, &append);

  if (chunk->n_lines >= LOG_PREVIOUS_TAIL || packed.len >= LOG_BLOCK_MAX / 2) /* earlier lines were dropped */
    log_block_extend(&append.gap, append.lines.header.min_ns);
  int rc = log_store_append(store, &series, &append, err);
  log_batch_free(&append.lines);
  return rc;
}

int log_import(struct log_store *store, const char *directory, struct err *err) {
  DIR *dir = opendir(directory);
  if (!dir)
    return errno == ENOENT ? 0 : err_errno(err, errno, "%s", directory);

  int rc = 0;
  for (const struct dirent *entry; (entry = readdir(dir));) {
    if (entry->d_name[0] == '.')
      continue;

    if (store->settings.retention_ns && import_file(store, directory, entry->d_name, err) < 0)
      rc = -1;
    else if (unlinkat(dirfd(dir), entry->d_name, 0) < 0)
      rc = err_errno(err, errno, "%s/%s", directory, entry->d_name);
  }
  closedir(dir);

  if (rc == 0 && rmdir(directory) < 0)
    return err_errno(err, errno, "%s", directory);
  return rc;
}
