#include "common/packages/package_order.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/file.h"

#define DIGITS "0123456789"
#define SMALL "abcdefghijklmnopqrstuvwxyz"
#define LARGE "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

static const char *const tasks[] = {"find", "orca", "system"};
static const char *const states[] = {"installing", "checking", "done", "failed"};

bool package_version_valid(const char *text) {
  size_t len = strlen(text);
  return len > 0 && len < PACKAGE_VERSION_MAX && strchr(DIGITS, text[0]) && strspn(text, DIGITS SMALL LARGE ".+~-") == len;
}

bool package_channel_valid(const char *text) {
  size_t len = strlen(text);
  return len > 0 && len < PACKAGE_CHANNEL_MAX && strchr(SMALL, text[0]) && strspn(text, DIGITS SMALL "-") == len;
}

/* ---- fields, separated by one space or the end of a line; "-" stands for an empty one ---- */

static int take(const char **text, char *out, size_t size) {
  size_t len = strcspn(*text, " \n");
  if (!len || len >= size || !(*text)[len])
    return -1;
  memcpy(out, *text, len);
  out[len] = 0;
  if (strcmp(out, "-") == 0)
    out[0] = 0;
  *text += len + 1;
  return 0;
}

static int take_number(const char **text, uint64_t *ret) {
  char word[24], *end;
  if (take(text, word, sizeof word) < 0 || strspn(word, DIGITS) != strlen(word) || !*word)
    return -1;
  errno = 0;
  *ret = strtoull(word, &end, 10);
  return errno ? -1 : 0;
}

static int take_word(const char **text, const char *const *words, size_t count, size_t *ret) {
  char word[16];
  if (take(text, word, sizeof word) < 0)
    return -1;
  for (*ret = 0; *ret < count; (*ret)++)
    if (strcmp(word, words[*ret]) == 0)
      return 0;
  return -1;
}

/* The rest of the line. */
static void take_rest(const char *text, char *out, size_t size) {
  snprintf(out, size, "%.*s", (int)strcspn(text, "\n"), text);
}

static const char *or_none(const char *text) {
  return *text ? text : "-";
}

static int refuse(const char *what, struct err *err) {
  return err_set(err, ERR_INVALID, "invalid orca-update data: expected %s", what);
}

/* ---- texts ---- */

void package_order_print(const struct package_order *o, char out[PACKAGE_TEXT_MAX]) {
  snprintf(out, PACKAGE_TEXT_MAX, "%" PRIu64 " %s %s %s\n", o->number, tasks[o->task], or_none(o->version), or_none(o->channel));
}

int package_order_parse(const char *text, struct package_order *ret, struct err *err) {
  size_t task;
  struct package_order o = {0};
  if (take_number(&text, &o.number) < 0 || take_word(&text, tasks, 3, &task) < 0 || take(&text, o.version, sizeof o.version) < 0 ||
      take(&text, o.channel, sizeof o.channel) < 0 || *text)
    return refuse("a request", err);
  o.task = (enum package_task)task;
  if ((*o.version || o.task == PACKAGE_ORCA) && !package_version_valid(o.version))
    return refuse("a version", err);
  if ((*o.channel || o.task != PACKAGE_SYSTEM) && !package_channel_valid(o.channel))
    return refuse("a channel", err);
  *ret = o;
  return 0;
}

void package_status_print(const struct package_status *s, char out[PACKAGE_TEXT_MAX]) {
  snprintf(out, PACKAGE_TEXT_MAX, "%" PRIu64 " %s %s\n", s->number, states[s->state], s->error);
}

int package_status_parse(const char *text, struct package_status *ret, struct err *err) {
  size_t state;
  uint64_t number;
  if (take_number(&text, &number) < 0 || take_word(&text, states, 4, &state) < 0)
    return refuse("a status", err);
  *ret = (struct package_status){.number = number, .state = (enum package_state)state};
  take_rest(text, ret->error, sizeof ret->error);
  return 0;
}

void package_found_print(const struct package_found *f, char out[PACKAGE_TEXT_MAX]) {
  snprintf(out, PACKAGE_TEXT_MAX, "%" PRIu64 " %s %s %s %s\n", f->number, or_none(f->newest), or_none(f->installed), f->newer ? "newer" : "-",
           f->remark);
}

int package_found_parse(const char *text, struct package_found *ret, struct err *err) {
  struct package_found f = {0};
  char newer[8];
  if (take_number(&text, &f.number) < 0 || take(&text, f.newest, sizeof f.newest) < 0 || take(&text, f.installed, sizeof f.installed) < 0 ||
      take(&text, newer, sizeof newer) < 0)
    return refuse("a result", err);
  f.newer = *newer;
  take_rest(text, f.remark, sizeof f.remark);
  *ret = f;
  return 0;
}

/* ---- files ---- */

int package_file_write(const char *path, const char *text, struct err *err) {
  return file_write(path, text, strlen(text), 0644, err);
}

int package_file_read(const char *path, char out[PACKAGE_TEXT_MAX], struct err *err) {
  int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  if (fd < 0)
    return errno == ENOENT ? err_set(err, ERR_NOT_FOUND, "%s does not exist", path) : err_errno(err, errno, "%s", path);
  ssize_t n = read(fd, out, PACKAGE_TEXT_MAX - 1);
  int why = errno;
  close(fd);
  if (n < 0)
    return err_errno(err, why, "%s", path);
  out[n] = 0;
  return 0;
}
