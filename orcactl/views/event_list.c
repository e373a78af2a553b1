#include "orcactl/views/event_list.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"

struct print_entries {
  struct ctl *ctl;
  const struct entries *of;
};

void event_list_time(const json_t *entry, char out[32]) {
  time_t t = (time_t)text_time(json_text(entry, "time"));
  struct tm tm;
  if (t < 0 || !localtime_r(&t, &tm) || !strftime(out, 32, "%Y-%m-%d %H:%M:%S", &tm))
    snprintf(out, 32, "-");
}

static void print(const struct print_entries *s, const json_t *entry) {
  if (s->ctl->output == CTL_JSON)
    ctl_print_json_line(s->ctl, entry); /* one object per line, for programs */
  else
    s->of->print(s->ctl, entry);
}

/* Warns if requested entries are no longer stored. */
static void print_gap(const json_t *from) {
  fprintf(stderr, "orcactl: events before %s (revision %lld) are no longer stored: the output is incomplete\n", CLEAN(json_text(from, "oldest_time")),
          json_int(from, "oldest"));
}

static bool on_event(void *arg, const char *event, const char *data) {
  const struct print_entries *s = arg;
  json_t *json = json_loads(data, 0, NULL);
  if (json && strcmp(event, s->of->event) == 0)
    print(s, json);
  else if (json && strcmp(event, "trimmed") == 0)
    print_gap(json);
  json_decref(json);
  return fflush(stdout) == 0; /* the pipe was closed */
}

/* Reconnects after a restart of the apiserver and continues after the last entry (Last-Event-ID). */
static int follow(struct print_entries *s, const char *path) {
  char last_id[64] = "";
  struct err err;
  for (;;) {
    int rc = api_follow(s->ctl, path, last_id, on_event, s, &err);
    if (ctl_stdout_closed())
      return CTL_OK;
    if (rc < 0 && !s->ctl->unreachable && err.code != ERR_UNAVAILABLE)
      return ctl_fail(s->ctl, &err);
    nanosleep(&(struct timespec){.tv_nsec = 500000000}, NULL);
  }
}

static int add_filters(struct ctl *ctl, const struct entries *of, struct buf *path) {
  for (const char *const *name = of->filters; *name; name++)
    if (api_add_query(path, *name, ctl_value(ctl, *name)) < 0)
      return ctl_usage(ctl, "--%s is too long", *name);
  return api_add_query(path, "service", of->service) < 0 ? ctl_usage(ctl, "the service's name is too long") : CTL_OK;
}

static int print_entries(struct print_entries *s, struct buf *path) {
  struct ctl *ctl = s->ctl;
  const char *since = ctl_value(ctl, "since"), *tail = ctl_value(ctl, "tail");
  struct err err;
  json_t *reply;
  if (tail && (!*tail || strspn(tail, "0123456789") != strlen(tail) || strlen(tail) > 5))
    return ctl_usage(ctl, "--tail %s: expected a number", tail);
  buf_printf(path, "%s?limit=%s", s->of->path, tail ? tail : since ? "10000" : "100");
  if (api_add_query(path, "since", since) < 0)
    return ctl_usage(ctl, "--since is too long");
  if (add_filters(ctl, s->of, path) != CTL_OK)
    return CTL_USAGE;
  if (api_call(ctl, "GET", buf_str(path), NULL, &reply, &err) < 0)
    return ctl_fail(ctl, &err);
  if (json_flag(reply, "trimmed"))
    print_gap(reply);
  json_each(one, json_object_get(reply, s->of->list)) print(s, one);
  buf_reset(path);
  buf_printf(path, "%s?follow=true&since=%lld", s->of->path, json_int(reply, "revision"));
  json_decref(reply);
  if (!ctl_flag(ctl, "follow"))
    return CTL_OK;
  add_filters(ctl, s->of, path); /* they fitted in the first request */
  fflush(stdout);
  return follow(s, buf_str(path));
}

int event_list_show(struct ctl *ctl, const struct entries *of) {
  struct buf path = BUF_INIT(4096);
  int code = print_entries(&(struct print_entries){ctl, of}, &path);
  buf_free(&path);
  return code;
}
