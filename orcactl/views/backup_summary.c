#include "orcactl/views/backup_summary.h"

#include <string.h>

#include "common/json.h"
#include "orcactl/terminal/text.h"

struct oldest { /* of all services */
  int64_t at;   /* 0: a service has none */
  const json_t *service;
};

static void compare(struct oldest *o, const json_t *service, const char *time) {
  int64_t at = *time ? text_time(time) : 0;
  if (!o->service || at < o->at)
    *o = (struct oldest){at, service};
}

static void print_age(int64_t seconds, struct buf *to) {
  static const struct {
    int64_t seconds;
    const char *name;
  } units[] = {{24 * 3600, "day"}, {3600, "hour"}, {60, "minute"}, {1, "second"}};
  size_t u = 0;
  while (u < 3 && seconds < units[u].seconds)
    u++;
  long long count = seconds > 0 ? (long long)(seconds / units[u].seconds) : 0;
  buf_printf(to, "%lld %s%s ago", count, units[u].name, count == 1 ? "" : "s");
}

static void print_oldest(const struct oldest *o, const char *what, size_t services, int64_t now, struct buf *to) {
  buf_printf(to, "%s: ", what);
  if (o->at)
    print_age(now - o->at, to);
  else
    buf_add_str(to, "none");
  if (services > 1)
    buf_printf(to, " (%s/%s)", json_text(o->service, "project"), json_text(o->service, "name"));
  buf_add_str(to, "\n");
}

static void print_failure(const json_t *service, const char *what, const char *why, struct buf *to) {
  if (*why)
    buf_printf(to, "%s/%s: %s: %s\n", json_text(service, "project"), json_text(service, "name"), what, CLEAN(why));
}

void backup_summary_print(const json_t *reply, int64_t now, struct buf *to) {
  struct oldest last = {0}, proven = {0};
  size_t count = 0;
  json_each(service, json_object_get(reply, "services")) {
    const json_t *backup = json_object_get(service, "backup");
    if (!json_is_object(backup))
      continue;
    count++;
    compare(&last, service, json_text(backup, "last"));
    compare(&proven, service, json_text(backup, "proven"));
  }
  if (!count)
    return;
  const json_t *cluster = json_object_get(reply, "backup");
  buf_add_str(to, "\n");
  print_oldest(&last, "last backup", count, now, to);
  print_oldest(&proven, "last verified restore", count, now, to);
  if (json_is_null(cluster)) {
    buf_add_str(to, "the cluster's state and keys are not backed up: run `orcactl backup key`\n");
  } else if (json_is_object(cluster) && *json_text(cluster, "last")) {
    buf_add_str(to, "last backup of the cluster's state and keys: ");
    print_age(now - text_time(json_text(cluster, "last")), to);
    buf_add_str(to, "\n");
  }
  if (*json_text(cluster, "error"))
    buf_printf(to, "the last backup of the cluster's state and keys failed: %s\n", json_text(cluster, "error"));
  json_each(service, json_object_get(reply, "services")) {
    const json_t *backup = json_object_get(service, "backup");
    print_failure(service, "the last backup failed", json_text(backup, "error"), to);
    print_failure(service, "the backup can't be restored", json_text(backup, "proof_error"), to);
    if (strcmp(json_text(backup, "proven_depth"), "files") == 0)
      print_failure(service, "only the backup's files were verified", "the service was not tested", to);
  }
}
