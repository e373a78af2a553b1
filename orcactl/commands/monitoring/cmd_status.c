#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/alloc.h"
#include "common/http/http.h"
#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/current_project.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/backup_summary.h"
#include "orcactl/views/view.h"

static bool is_named(const json_t *one, const char *name) {
  char full[160];
  snprintf(full, sizeof full, "%s/%s", json_text(one, "project"), json_text(one, "name"));
  return strcmp(name, strchr(name, '/') ? full : json_text(one, "name")) == 0;
}

/* Removes entries that no argument names. -1: an argument matches nothing. */
static int keep_named(const struct ctl *ctl, json_t *reply, struct err *err) {
  static const char *const lists[] = {"services", "jobs"};
  int found = 0;
  bool *used = xcalloc((size_t)ctl->argc + 1, sizeof *used);
  for (size_t k = 0; ctl->argc && k < 2; k++) {
    json_t *list = json_object_get(reply, lists[k]);
    for (size_t i = json_array_size(list); i-- > 0;) {
      bool named = false;
      for (int a = 0; a < ctl->argc; a++)
        if (is_named(json_array_get(list, i), ctl->argv[a]))
          named = used[a] = true;
      if (!named)
        json_array_remove(list, i);
    }
  }
  while (found < ctl->argc && used[found])
    found++;
  free(used);
  return found == ctl->argc ? 0 : err_set(err, ERR_NOT_FOUND, "service or job not found: %s", ctl->argv[found]);
}

static void add_members(const json_t *services, struct buf *page) {
  const char *gap = "\n";
  json_each(service, services) {
    const json_t *members = json_object_get(service, "members");
    if (!json_array_size(members))
      continue;
    buf_printf(page, "%smembers of %s", gap, CLEAN(json_text(service, "project")));
    buf_printf(page, "/%s", CLEAN(json_text(service, "name")));
    json_each(member, members) {
      buf_printf(page, "%s %lld ", json_int(member, "member") == 1 ? ":" : ",", json_int(member, "member"));
      text_clean(json_flag(member, "ready")                           ? "ready"
                 : strcmp(json_text(member, "state"), "running") == 0 ? "not ready"
                                                                      : json_text(member, "state"),
                 page);
      view_after(page, " on ", json_text(member, "node"));
    }
    buf_add_str(page, "\n");
    gap = "";
  }
}

static void page_of(const struct ctl *ctl, const json_t *reply, struct buf *page) {
  size_t i;
  json_t *one;
  view_status(ctl, reply, page);
  add_members(json_object_get(reply, "services"), page);
  backup_summary_print(reply, time(NULL), page);
  json_array_foreach(json_object_get(reply, "problems"), i, one) {
    buf_printf(page, "%s%s\n", i ? "" : "\n", CLEAN(json_as_text(one)));
  }
}

static int once(struct ctl *ctl, const char *path) {
  struct err err;
  json_t *reply;
  if (api_call(ctl, "GET", path, NULL, &reply, &err) < 0)
    return ctl_fail(ctl, &err);
  if (keep_named(ctl, reply, &err) < 0) {
    json_decref(reply);
    return ctl_fail(ctl, &err);
  }
  if (ctl->output == CTL_JSON) {
    ctl_print_json(ctl, reply);
  } else {
    struct buf page = BUF_INIT((size_t)64 << 20);
    page_of(ctl, reply, &page);
    fputs(buf_str(&page), stdout);
    buf_free(&page);
  }
  json_decref(reply);
  return CTL_OK;
}

/* On a terminal, redraws the page in place; otherwise prints it only when it has changed. */
static int watch(struct ctl *ctl, const char *path) {
  char *last = NULL;
  int rc = CTL_OK;
  if (ctl->live)
    fputs("\033[2J", stdout);
  for (bool first = true; rc == CTL_OK && !ctl_stdout_closed(); first = false) {
    struct err err;
    json_t *reply;
    struct buf page = BUF_INIT((size_t)64 << 20);
    if (api_call(ctl, "GET", path, NULL, &reply, &err) == 0) {
      if (keep_named(ctl, reply, &err) < 0)
        rc = ctl_fail(ctl, &err);
      else
        page_of(ctl, reply, &page);
      json_decref(reply);
    } else if (first || !(ctl->unreachable || err.code == ERR_UNAVAILABLE)) {
      rc = ctl_fail(ctl, &err);
    } else {
      buf_printf(&page, "%s (retrying)\n", err.msg);
    }
    if (rc == CTL_OK && ctl->live) {
      view_draw(&page);
    } else if (rc == CTL_OK && (!last || strcmp(last, buf_str(&page)) != 0)) {
      printf("%s%s", last ? "\n" : "", buf_str(&page));
      free(last);
      last = xstrdup(buf_str(&page));
    }
    buf_free(&page);
    fflush(stdout);
    if (rc == CTL_OK)
      nanosleep(&(struct timespec){.tv_sec = 1}, NULL);
  }
  free(last);
  return rc;
}

int cmd_status(struct ctl *ctl) {
  current_project_limit_listing(ctl);

  const char *project = ctl_value(ctl, "project");
  char path[256] = "/api/v1/status", value[200];
  if (project && http_escape(project, value, sizeof value) < 0)
    return ctl_usage(ctl, "--project is too long");
  if (project)
    snprintf(path, sizeof path, "/api/v1/status?project=%s", value);
  if (!ctl_flag(ctl, "watch"))
    return once(ctl, path);
  return ctl->output == CTL_JSON ? ctl_usage(ctl, "--watch has no JSON output; use `orcactl events -f -o json`") : watch(ctl, path);
}
