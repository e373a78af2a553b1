#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/doctor/probe.h"
#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

struct tally {
  unsigned well, warnings, wrong;
};

static void print(const struct ctl *ctl, const char *level, const char *text, const char *advice, struct tally *tally) {
  bool wrong = strcmp(level, "wrong") == 0, warning = strcmp(level, "warning") == 0;
  *(wrong ? &tally->wrong : warning ? &tally->warnings : &tally->well) += 1;
  enum table_color color = wrong ? TABLE_RED : warning ? TABLE_YELLOW : TABLE_GREEN;
  printf("  %s%s%s ", ctl->color ? table_color_code(color) : "",
         wrong     ? text_mark("✗", "x")
         : warning ? "!"
                   : text_mark("✓", "+"),
         ctl->color ? "\033[0m" : "");
  puts(CLEAN(text));
  if (*advice && (wrong || warning))
    printf("    %s\n", CLEAN(advice));
}

static void findings(const struct ctl *ctl, const char *title, const json_t *list, struct tally *tally) {
  puts(CLEAN(title));
  json_each(f, list) print(ctl, json_text(f, "level"), json_text(f, "text"), json_text(f, "advice"), tally);
}

static bool has_clock(const json_t *list) {
  json_each(f, list) if (strcmp(json_text(f, "check"), "clock") == 0) return true;
  return false;
}

/* A master without TLS listens only on loopback, so it is on this machine, and its agent has checked the clock. A confined unit may not see it. */
static bool reports_local_clock(const struct ctl *ctl, const json_t *reply) {
  if (!reply || strncmp(ctl->context.url, "http://", 7) != 0)
    return false;
  json_each(node, json_object_get(reply, "nodes")) {
    if (strcmp(json_text(node, "node"), json_text(reply, "master")) == 0 && has_clock(json_object_get(node, "findings")))
      return true;
  }
  return has_clock(json_object_get(reply, "findings"));
}

/* Checks that need this machine and user. Whether the token is private and valid is part of loading the context. */
static void local(const struct ctl *ctl, const json_t *reply, struct doctor_report *r) {
  struct doctor_clock clock;
  if (ctl->has_context)
    doctor_add(r, DOCTOR_WELL, "context", "", "using context %.60s (%.200s)", ctl->context.name, ctl->context.url);
  if (reports_local_clock(ctl, reply))
    return;
  doctor_read_clock(&clock);
  doctor_check_clock(r, &clock);
}

static json_t *report_json(const struct doctor_report *r) {
  static const char *const words[] = {"well", "warning", "wrong"};
  json_t *list = json_array();
  for (size_t i = 0; i < r->count; i++)
    json_array_append_new(list, json_pack("{s:s,s:s,s:s,s:s}", "check", r->list[i].check, "level", words[r->list[i].level], "text", r->list[i].text,
                                          "advice", r->list[i].advice));
  return list;
}

/* Reports why the cluster's checks are missing, with advice. */
static void add_api_failure(const struct ctl *ctl, const struct err *err, struct doctor_report *r) {
  if (!ctl->has_context) {
    doctor_add(r, DOCTOR_WRONG, "context", "", "%s", err->msg);
    return;
  }
  const char *advice = err->code == ERR_UNAUTHENTICATED ? "run `orcactl login` with a new token"
                       : err->code == ERR_DENIED        ? "use an admin token for all projects"
                                                        : "check `systemctl status orca-apiserver` on the master, and the network";
  doctor_add(r, DOCTOR_WRONG, "apiserver", advice, "failed to get a report from the API server: %s", err->msg);
}

int cmd_doctor(struct ctl *ctl) {
  struct doctor_report own = {0};
  struct tally tally = {0};
  struct err err;
  json_t *reply = NULL, *here;
  bool reached = api_call(ctl, "GET", "/api/v1/doctor", NULL, &reply, &err) == 0;
  local(ctl, reply, &own);
  if (!reached)
    add_api_failure(ctl, &err, &own);
  here = report_json(&own);
  doctor_free(&own);
  if (ctl->output == CTL_JSON) {
    json_t *all = reply ? json_incref(reply) : json_object();
    json_object_set(all, "orcactl", here);
    ctl_print_json(ctl, all);
    json_each(node, here) tally.wrong += strcmp(json_text(node, "level"), "wrong") == 0;
    tally.wrong += (unsigned)json_int(reply, "wrong");
    json_decref(all);
  } else {
    findings(ctl, "orcactl", here, &tally);
    if (reply) {
      char title[300];
      snprintf(title, sizeof title, "master %s", json_text(reply, "master"));
      findings(ctl, title, json_object_get(reply, "findings"), &tally);
      json_each(node, json_object_get(reply, "nodes")) {
        snprintf(title, sizeof title, "node %s", json_text(node, "node"));
        findings(ctl, title, json_object_get(node, "findings"), &tally);
      }
    }
    printf("\n%u healthy, %u warning%s, %u error%s\n", tally.well, tally.warnings, tally.warnings == 1 ? "" : "s", tally.wrong,
           tally.wrong == 1 ? "" : "s");
  }
  json_decref(here);
  json_decref(reply);
  return tally.wrong ? CTL_FAILED : CTL_OK;
}
