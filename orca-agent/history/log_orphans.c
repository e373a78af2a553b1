#include "orca-agent/history/log_orphans.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-agent/history/log_sweep.h"

static int close_series(struct log_store *store, const char *directory, struct log_series *series, struct err *err) {
  if (log_segment_inspect(directory, &series->last, false, err) < 0)
    return -1;
  if (series->last.summary.flags & LOG_BLOCK_END)
    return 0;
  if (log_store_open_series(store, series, err) < 0)
    return -1;

  struct log_append append = {.mark = log_block_mark(&series->last.summary), .end = true};
  log_block_extend(&append.gap, log_segment_read_until(&series->last));
  log_block_extend(&append.gap, store->now_ns);
  return log_store_append(store, series, &append, err);
}

static int close_service(struct log_store *store, const char *service, const char *existing, struct err *err) {
  AUTO_FREE char *directory = xasprintf("%s/%s", store->root, service);
  AUTO_FREE struct log_segment *list = NULL;
  size_t count = 0;
  if (log_segment_list(directory, NULL, &list, &count, err) < 0)
    return -1;

  int rc = 0;
  for (size_t i = 0; i < count; i++) {
    const char *container = list[i].name.container;
    bool is_last = i + 1 == count || strcmp(container, list[i + 1].name.container) != 0;
    if (!is_last || strstr(existing, container))
      continue;

    struct log_series series = {.last = list[i]};
    snprintf(series.service, sizeof series.service, "%.127s", service);
    if (close_series(store, directory, &series, err) < 0)
      rc = -1;
  }
  return rc;
}

int log_orphans_close(struct log_store *store, const char *existing, struct err *err) {
  DIR *dir = opendir(store->root);
  if (!dir)
    return err_errno(err, errno, "%s", store->root);

  int rc = 0;
  for (const struct dirent *entry; (entry = readdir(dir));)
    if (log_sweep_is_service(entry) && close_service(store, entry->d_name, existing, err) < 0)
      rc = -1;
  closedir(dir);
  return rc;
}
