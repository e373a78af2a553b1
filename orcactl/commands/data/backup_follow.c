#include "orcactl/commands/data/backup_follow.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/cleanup.h"
#include "common/json.h"
#include "common/text_elide.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

#define POLL_NS 200000000
#define FAST_POLL_NS 25000000
#define FAST_POLLS 200u              /* most backups end within these */
#define QUIET_NS INT64_C(5000000000) /* without a terminal, the reason for a wait is printed after this time */

int backup_path(const char *id, const char *tail, char out[512], struct err *err) {
  static const struct api_collection backups = {"/api/v1/backups", "a valid backup ID"};
  return api_item_path(&backups, id, tail, out, err);
}

int backup_list_path(const struct ctl *ctl, bool with_service, struct buf *path, const char **ret_name, struct err *err) {
  const char *name = ctl->argc ? ctl->argv[0] : NULL, *slash = name ? strchr(name, '/') : NULL;
  char project[64];
  snprintf(project, sizeof project, "%.*s", slash ? (int)(slash - name) : 0, slash ? name : "");
  *ret_name = slash ? slash + 1 : name;
  buf_add_str(path, "/api/v1/backups");
  if (api_add_query(path, "project", slash ? project : ctl_value(ctl, "project")) < 0 ||
      (with_service && api_add_query(path, "service", *ret_name) < 0) || buf_failed(path))
    return err_set(err, ERR_INVALID, "the name is too long");
  uint8_t *first = memchr(path->data, '&', path->len);
  if (first)
    *first = '?';
  return 0;
}

void backup_pause(void) {
  nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL);
}

int backup_get_until(struct ctl *ctl, const char *path, int64_t deadline, json_t **ret, struct err *err) {
  for (;; backup_pause()) {
    ctl_check_interrupt(ctl);
    if (api_call(ctl, "GET", path, NULL, ret, err) == 0)
      return 0;
    if (!ctl->unreachable && err->code != ERR_UNAVAILABLE && err->code != ERR_NO_LEADER)
      return -1;
    if (time(NULL) >= deadline)
      return -1;
  }
}

int backup_get(struct ctl *ctl, const char *path, json_t **ret, struct err *err) {
  return backup_get_until(ctl, path, INT64_MAX, ret, err);
}

struct progress {
  char line[400];
  char step[400]; /* the last one that was printed without a terminal */
  int64_t unchanged_ns;
  long interval_ns; /* since the previous request */
};

static bool is_wait(const char *step) {
  return strncmp(step, "waiting: ", 9) == 0;
}

static void print_new_step(const char *id, const char *step, struct progress *shown) {
  if (!*step || is_wait(step) || strncmp(step, shown->step, sizeof shown->step - 1) == 0)
    return;

  snprintf(shown->step, sizeof shown->step, "%s", step);
  view_say(stderr, "%s: %s", id, step);
}

static void show_progress(const struct ctl *ctl, const json_t *b, struct progress *shown) {
  const json_t *progress = json_object_get(b, "progress");
  if (!ctl->live && ctl->output != CTL_JSON)
    print_new_step(json_text(b, "id"), json_text(progress, "step"), shown);

  char line[sizeof shown->line];
  text_format_elided(line, sizeof line, "%s", CLEAN(*json_text(progress, "step") ? json_text(progress, "step") : "in progress"));
  if (json_int(progress, "percent"))
    snprintf(line + strlen(line), sizeof line - strlen(line), ", %lld %%", json_int(progress, "percent"));
  bool was_quiet = shown->unchanged_ns < QUIET_NS;
  shown->unchanged_ns = strcmp(line, shown->line) == 0 ? shown->unchanged_ns + shown->interval_ns : 0;
  memcpy(shown->line, line, sizeof line);
  if (ctl->live && !shown->unchanged_ns) {
    printf("\r\033[K%.*s", ctl->width > 1 ? (int)ctl->width - 1 : 79, line);
    fflush(stdout);
  } else if (!ctl->live && was_quiet && shown->unchanged_ns >= QUIET_NS && is_wait(line)) {
    view_say(stderr, "%s: %s", json_text(b, "id"), line);
  }
}

/* NULL: err. The caller decrefs the last answer. */
static json_t *wait_for_end(struct ctl *ctl, const char *id, const char *use, struct err *err) {
  char path[512];
  struct progress shown = {0};
  json_t *b;
  if (backup_path(id, "", path, err) < 0)
    return NULL;
  ctl_set_interrupt_note("the operation continues in the cluster: see `orcactl backup list`");
  for (unsigned polls = 0;; polls++) {
    if (backup_get(ctl, path, &b, err) < 0)
      return NULL;
    if (*json_text(use ? json_object_get(b, use) : b, "ended"))
      break;
    show_progress(ctl, b, &shown);
    json_decref(b);

    shown.interval_ns = polls < FAST_POLLS ? FAST_POLL_NS : POLL_NS;
    nanosleep(&(struct timespec){.tv_nsec = shown.interval_ns}, NULL);
  }
  if (ctl->live)
    fputs("\r\033[K", stdout);
  return b;
}

/* One revert brings back all copies that the restore has replaced. */
static void print_kept(const json_t *kept, bool of_member) {
  struct buf names = BUF_INIT(16384);
  if (!json_array_size(kept))
    return;
  json_each(volume, kept) buf_printf(&names, "%s%s", names.len ? ", " : "", json_as_text(volume));
  view_say(stdout, "The previous data in %s was kept. To undo the restore, run `orcactl volume revert %s`%s.", buf_str(&names),
           json_as_text(json_array_get(kept, 0)), json_array_size(kept) > 1 ? ", which reverts all of these volumes" : "");
  if (of_member)
    view_say(stdout, "If the members replicate, revert all of them while the service is stopped.");
  buf_free(&names);
}

static int print_end(struct ctl *ctl, const json_t *b, const char *use, const char *said) {
  const json_t *ended = use ? json_object_get(b, use) : b;
  const char *id = json_text(b, "id"), *gap = use ? "" : json_text(b, "incomplete"), *node = use ? json_text(ended, "node") : json_text(b, "slot");
  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, b);
  if (*json_text(ended, "error")) {
    int rc = ctl_error(ctl, ERR_IO, "%s: %s", id, json_text(ended, "error"));
    if (ctl->output != CTL_JSON)
      print_kept(json_object_get(ended, "kept"), json_int(b, "member") != 0);
    return rc;
  }
  if (*gap && !json_flag(b, "excludes"))
    return ctl_error(ctl, ERR_IO, "%s was saved, but is not complete: %s", id, gap);
  if (ctl->output == CTL_JSON)
    return CTL_OK;
  if (use && json_flag(b, "by_command"))
    said = "verify_command succeeded";
  if (*json_text(ended, "summary"))
    said = json_text(ended, "summary");
  view_say(stdout, "%s: %s%s%s%s%s%s%s%s", id, *gap ? "saved" : said,
           !use && json_int(b, "member") ? " for member "
           : *node                       ? " on "
                                         : "",
           node, json_int(b, "size") ? " (" : "", json_int(b, "size") ? BYTES(json_int(b, "size")) : "", json_int(b, "size") ? ")" : "",
           *gap ? "; " : "", gap);
  if (*json_text(ended, "note") && !*json_text(ended, "summary"))
    view_say(stderr, "Warning: %s", json_text(ended, "note"));
  if (*json_text(ended, "to"))
    view_say(stdout, "The data is in volume %s/%s.", json_text(b, "project"), json_text(ended, "to"));
  print_kept(json_object_get(ended, "kept"), json_int(b, "member") != 0);
  fflush(stdout);
  return CTL_OK;
}

int backup_follow(struct ctl *ctl, const char *id, const char *use, const char *said) {
  struct err err;
  json_t *b = wait_for_end(ctl, id, use, &err);
  int rc = b ? print_end(ctl, b, use, said) : ctl_fail(ctl, &err);
  json_decref(b);
  return rc;
}

json_t *backup_wait_for_scan(struct ctl *ctl, struct err *err) {
  ctl_set_interrupt_note("the operation continues in the cluster: see `orcactl backup list`");

  for (;; backup_pause()) {
    AUTO_JSON json_t *scan = NULL;
    if (backup_get(ctl, "/api/v1/backup-scan", &scan, err) < 0)
      return NULL;
    if (*json_text(scan, "ended"))
      return TAKE(scan);
  }
}

int backup_follow_scan(struct ctl *ctl) {
  struct err err;
  AUTO_JSON json_t *scan = backup_wait_for_scan(ctl, &err);
  if (!scan)
    return ctl_fail(ctl, &err);

  int rc = CTL_OK;
  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, scan);
  json_each(problem, json_object_get(scan, "problems")) rc = ctl_error(ctl, ERR_IO, "%s", json_as_text(problem));
  return rc;
}
