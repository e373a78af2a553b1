#include <stdio.h>
#include <string.h>

#include "common/http/http.h"
#include "common/json.h"
#include "common/text_elide.h"
#include "orcactl/commands/tables.h"
#include "orcactl/core/api.h"
#include "orcactl/views/view.h"

static void certificates_row(struct table *t, const json_t *cert) {
  const char *state = json_text(cert, "state"), *error = json_text(cert, "error");
  char expires[32], renews[32], detail[512];
  bool valid = strcmp(state, "valid") == 0, bad = strcmp(state, "failed") == 0 || strcmp(state, "expired") == 0;
  view_when(json_text(cert, "expires"), expires);
  view_when(json_text(cert, "renews"), renews);
  if (!*error && json_flag(cert, "own"))
    error = "custom certificate: renew manually";
  if (*error)
    text_format_elided(detail, sizeof detail, "%s", error);
  else
    snprintf(detail, sizeof detail, "%s%s", *renews ? "renews " : "", renews);
  table_cell(t, TABLE_PLAIN, json_text(cert, "name"));
  table_cell(t, valid && !*json_text(cert, "error") ? TABLE_GREEN : bad ? TABLE_RED : TABLE_YELLOW, state);
  table_cell(t, TABLE_PLAIN, *expires ? expires : "-");
  table_cell(t, TABLE_PLAIN, *json_text(cert, "service") ? json_text(cert, "service") : "(the API)");
  table_cell(t, TABLE_PLAIN, detail);
}

const struct table_form certificates_table = {certificates_row, .heads = {"DOMAIN", "STATE", "EXPIRES", "SERVICE", "DETAIL"}};

int cmd_cert_list(struct ctl *ctl) {
  return view_list(ctl, "/api/v1/certificates", "certificates", &certificates_table, "No service has a domain.\n");
}

static void print_services(const json_t *reply) {
  struct buf b = BUF_INIT((size_t)1 << 20);
  view_join(json_object_get(reply, "services"), &b);
  if (b.len)
    view_line("service", buf_str(&b));
  buf_free(&b);
}

static void print_time(const char *name, const json_t *reply, const char *key) {
  char text[64], when[32];
  view_when(json_text(reply, key), when);
  snprintf(text, sizeof text, "%s%s%.25s%s", when, *when ? " (" : "", json_text(reply, key), *when ? ")" : "");
  view_line(name, text);
}

static void print_checks(const json_t *checks) {
  size_t i;
  json_t *one;
  json_array_foreach(checks, i, one) {
    char text[600];
    text_format_elided(text, sizeof text, "%s: %s", json_text(one, "level"), json_text(one, "text"));
    view_line(i ? "" : "checks", text);
  }
}

static int request(struct ctl *ctl, const char *method, const char *tail, void (*print)(struct ctl *ctl, const json_t *reply)) {
  char escaped[400], path[512];
  if (http_escape(ctl->argv[0], escaped, sizeof escaped) < 0)
    return ctl_error(ctl, ERR_INVALID, "the name is too long");
  snprintf(path, sizeof path, "/api/v1/certificates/%s%s", escaped, tail);
  return api_show(ctl, method, path, NULL, print);
}

static void print_ordered(struct ctl *ctl, const json_t *reply) {
  ctl_say(ctl, "Ordering a certificate for %s. Run `orcactl cert explain %s` to check its status.\n", json_text(reply, "name"),
          json_text(reply, "name"));
}

int cmd_cert_retry(struct ctl *ctl) {
  return request(ctl, "POST", "/retry", print_ordered);
}

int cmd_cert_renew(struct ctl *ctl) {
  return request(ctl, "POST", "/renew", print_ordered);
}

static void explain(struct ctl *ctl, const json_t *reply) {
  (void)ctl;
  const char *served_by = json_text(reply, "served_by");
  view_line("name", json_text(reply, "name"));
  print_services(reply);
  view_line("state", json_text(reply, "state"));
  view_line("served by", *served_by ? served_by : "no certificate: HTTPS is unavailable");
  view_line("issuer", json_text(reply, "issuer"));
  print_time("expires", reply, "expires");
  print_time("renews", reply, "renews");
  view_line("reason", json_text(reply, "renewal_reason"));
  view_line("challenge", json_text(reply, "challenge"));
  print_checks(json_object_get(reply, "checks"));
  view_line("error", json_text(reply, "error"));
  print_time("retry", reply, "next_try");
  view_line("fix", json_text(reply, "advice"));
}

int cmd_cert_explain(struct ctl *ctl) {
  return request(ctl, "GET", "", explain);
}
