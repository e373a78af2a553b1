/* webhooks add, edit, list, test, rm. `add` makes up a secret unless one is given on stdin, and prints it once. */
#include <stdio.h>
#include <string.h>

#include "common/crypto/crypto.h"
#include "common/json.h"
#include "orcactl/commands/tables.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/prompt.h"
#include "orcactl/terminal/table.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

#define SECRET_LEN 40
#define SECRET_MAX ((size_t)1024)

static const struct api_collection webhooks = {"/api/v1/webhooks", "a valid webhook ID"};

/* ---- add, edit ---- */

static int make_secret(struct buf *secret, struct err *err) {
  char text[SECRET_LEN + 1];
  if (crypto_random_id(text, SECRET_LEN, err) < 0)
    return -1;
  int rc = buf_add_str(secret, text);
  crypto_wipe(text, sizeof text);
  return rc == 0 ? 0 : err_set(err, ERR_MEMORY, "out of memory");
}

static void print_webhook(const json_t *reply, struct buf *made) {
  const json_t *hook = json_object_get(reply, "webhook");
  const char *url = json_text(reply, "url");
  printf("Webhook %s: pushes to %s\n", CLEAN(json_text(hook, "id")), CLEAN(json_text(hook, "repo")));
  printf("URL:     %sgithub  (or gitlab, gitea, generic)\n", CLEAN(url));
  if (made->len)
    printf("Secret:  %s\n", buf_str(made));
  puts("Content type: application/json");
  if (*json_text(hook, "previews"))
    printf("Events:  %spull requests (GitLab: merge requests)\n", json_flag(hook, "whole_project") ? "push, " : "");
  else
    puts("Events:  push");
  fflush(stdout);
  if (*url == '/')
    fputs("Prefix this path with a cluster URL that the git host can reach. To get one (orca.DOMAIN), set `[cluster] domain` in cluster.toml.\n",
          stderr);
  if (made->len)
    fputs("The secret is shown only once.\n", stderr);
}

/* `add` with --project and no other target. */
static bool is_for_whole_project(const struct ctl *ctl) {
  return !ctl->argc && ctl_value(ctl, "project") && !ctl_value(ctl, "service") && !ctl_value(ctl, "previews") && !ctl_flag(ctl, "infra");
}

static json_t *webhook_body(const struct ctl *ctl, struct buf *secret) {
  static const char *const options[][2] = {
      {"repo", "repo"}, {"service", "service_name"}, {"project", "project"}, {"branch", "branch"}, {"previews", "previews"}};
  json_t *body = secret->len ? json_pack("{s:s}", "secret", buf_str(secret)) : json_object();
  for (size_t i = 0; body && i < sizeof options / sizeof *options; i++)
    if (ctl_value(ctl, options[i][0]) && json_object_set_new(body, options[i][1], json_string(ctl_value(ctl, options[i][0]))) < 0) {
      json_decref(body);
      return NULL;
    }
  if (is_for_whole_project(ctl))
    json_object_set_new(body, "whole_project", json_true());
  else if (!ctl_value(ctl, "service"))
    json_object_del(body, "project");
  if (body && ctl_flag(ctl, "infra"))
    json_object_set_new(body, "infra", json_true());
  return body;
}

/* given: the secret is read; made: it is made up, and printed. With neither, none is sent. */
static int send_webhook(struct ctl *ctl, const char *method, const char *path, bool given, bool made) {
  struct err err;
  struct buf secret = BUF_INIT(SECRET_MAX), none = {0};
  json_t *reply = NULL;
  int rc = given ? prompt_hidden("Webhook secret (input is not shown): ", &secret, &err) : made ? make_secret(&secret, &err) : 0;
  if (rc == 0 && given && !secret.len)
    rc = err_set(&err, ERR_INVALID, "the secret is empty: it must be 16 to 256 characters long");
  json_t *body = rc == 0 ? webhook_body(ctl, &secret) : NULL;
  if (rc == 0 && !body)
    rc = err_set(&err, ERR_INVALID, "the secret or an argument is not UTF-8 text");
  if (rc == 0)
    rc = api_call(ctl, method, path, body, &reply, &err);
  json_decref(body);
  int code = CTL_OK;
  if (rc < 0) {
    code = ctl_fail(ctl, &err);
  } else if (ctl->output == CTL_JSON) {
    if (made)
      json_object_set_new(reply, "secret", json_string(buf_str(&secret)));
    code = ctl_print_json(ctl, reply);
  } else {
    print_webhook(reply, made ? &secret : &none);
  }
  json_decref(reply);
  buf_wipe(&secret);
  return code;
}

int cmd_webhooks_add(struct ctl *ctl) {
  bool given = ctl_flag(ctl, "secret-stdin"), service = ctl_value(ctl, "service") != NULL, previews = ctl_value(ctl, "previews") != NULL;
  if (ctl_flag(ctl, "infra") ? service || previews : !ctl_value(ctl, "repo") || (service == previews && !is_for_whole_project(ctl)))
    return ctl_usage(ctl, "specify either --infra, or --repo REPO with --project PROJECT, --service NAME or --previews PROJECT");
  return send_webhook(ctl, "POST", webhooks.path, given, !given);
}

int cmd_webhooks_edit(struct ctl *ctl) {
  struct err err;
  char path[512];
  bool given = ctl_flag(ctl, "secret-stdin"), made = ctl_flag(ctl, "new-secret");
  int targets = ctl_flag(ctl, "infra") + (ctl_value(ctl, "service") != NULL) + (ctl_value(ctl, "previews") != NULL);
  if (targets > 1)
    return ctl_usage(ctl, "specify only one of --service, --previews and --infra");
  if (given && made)
    return ctl_usage(ctl, "specify only one of --secret-stdin and --new-secret");
  if (!targets && !given && !made && !ctl_value(ctl, "repo") && !ctl_value(ctl, "branch"))
    return ctl_usage(ctl, "specify at least one of --repo, --branch, --service, --previews, --infra, --new-secret or --secret-stdin");
  return api_item_path(&webhooks, ctl->argv[0], "", path, &err) < 0 ? ctl_fail(ctl, &err) : send_webhook(ctl, "PUT", path, given, made);
}

/* ---- list ---- */

static enum table_color result_color(const char *result) {
  if (strcmp(result, "failed") == 0)
    return TABLE_RED;
  return strcmp(result, "deployed") == 0 || strcmp(result, "accepted") == 0 ? TABLE_GREEN : TABLE_PLAIN;
}

static void webhooks_row(struct table *t, const json_t *hook) {
  char last[32];
  const json_t *newest = json_array_get(json_object_get(hook, "deliveries"), 0);
  const char *branch = json_text(hook, "branch"), *result = json_text(newest, "result");
  view_when(json_text(newest, "time"), last);
  table_cell(t, TABLE_PLAIN, json_text(hook, "id"));
  table_cell(t, TABLE_PLAIN, json_text(hook, "repo"));
  table_cell(t, TABLE_PLAIN, *branch ? branch : "(each)");
  table_cell(t, TABLE_PLAIN, json_text(hook, "service"));
  table_cell(t, TABLE_PLAIN, *last ? last : "none yet");
  const char *failure = json_text(json_object_get(hook, "failed_build"), "summary");
  table_cell(t, *failure ? TABLE_RED : result_color(result), *failure ? failure : result);
  table_cell(t, TABLE_PLAIN, AGE(json_text(hook, "created")));
  table_cell(t, TABLE_PLAIN, json_text(hook, "created_by"));
}

const struct table_form webhooks_table = {
    webhooks_row, {"WEBHOOK", "REPOSITORY", "BRANCH", "DEPLOYS", "LAST DELIVERY", "RESULT", "AGE", "BY"}, .minor = "AGE,BY"};

static void deliveries_row(struct table *t, const json_t *delivery) {
  table_cell(t, TABLE_PLAIN, WHEN(json_text(delivery, "time")));
  table_cell(t, TABLE_PLAIN, json_text(delivery, "host"));
  table_cell(t, TABLE_PLAIN, json_text(delivery, "event"));
  table_cell(t, TABLE_PLAIN, json_text(delivery, "branch"));
  table_cellf(t, TABLE_PLAIN, "%.12s", json_text(delivery, "sha"));
  table_cell(t, result_color(json_text(delivery, "result")), json_text(delivery, "result"));
  table_cell(t, TABLE_PLAIN, json_text(delivery, "message"));
}

const struct table_form deliveries_table = {deliveries_row, {"TIME", "HOST", "EVENT", "BRANCH", "COMMIT", "RESULT", "MESSAGE"}, .remark = "MESSAGE"};

int cmd_webhooks_list(struct ctl *ctl) {
  struct err err;
  json_t *reply, *found = NULL;
  if (api_call(ctl, "GET", "/api/v1/webhooks", NULL, &reply, &err) < 0)
    return ctl_fail(ctl, &err);
  json_each(one, json_object_get(reply, "webhooks")) if (ctl->argc && strcmp(json_text(one, "id"), ctl->argv[0]) == 0) found = one;
  int rc = CTL_OK;
  if (ctl->argc && !found) {
    rc = ctl_error(ctl, ERR_NOT_FOUND, "webhook not found: %.80s", ctl->argv[0]);
  } else if (ctl->output == CTL_JSON) {
    rc = ctl_print_json(ctl, found ? found : reply);
  } else if (found) {
    view_table(ctl, &deliveries_table, json_object_get(found, "deliveries"), NULL);
  } else {
    view_table(ctl, &webhooks_table, json_object_get(reply, "webhooks"), NULL);
  }
  json_decref(reply);
  return rc;
}

/* ---- test, rm ---- */

static void print_test(struct ctl *ctl, const json_t *reply) {
  ctl_say(ctl, "%s\n", CLEAN(json_text(json_array_get(json_object_get(reply, "deliveries"), 0), "message")));
}

int cmd_webhooks_test(struct ctl *ctl) {
  struct err err;
  char path[512];
  return api_item_path(&webhooks, ctl->argv[0], "/test", path, &err) < 0 ? ctl_fail(ctl, &err) : api_show(ctl, "POST", path, NULL, print_test);
}

int cmd_webhooks_rm(struct ctl *ctl) {
  return api_for_each(ctl, "DELETE", &webhooks, "", "removed", "deleted");
}
