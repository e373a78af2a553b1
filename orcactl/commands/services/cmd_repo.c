/* Application repositories: repo inspect, connect, status, sync, disconnect and statuses. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/git_address.h"
#include "common/spec/spec.h"
#include "orcactl/commands/services/build_follow.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/prompt.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

#define POLL_NS 200000000
#define TOKEN_MAX ((size_t)4096)
#define LINE_MAX_LEN ((size_t)1 << 16)

static char *path_of(const char *project, const char *tail) {
  return xasprintf("/api/v1/projects/%s/%s", project, tail);
}

/* ---- the project ---- */

/* "git@github.com:acme/My_Shop.git" gives "my-shop". */
static void name_after_repository(const char *url, char project[64]) {
  char name[GIT_NAME_MAX];
  git_address_name(url, name);
  const char *slash = strrchr(name, '/');
  snprintf(project, 64, "%.63s", slash ? slash + 1 : name);

  for (char *c = project; *c; c++)
    *c = isalnum((unsigned char)*c) ? (char)tolower((unsigned char)*c) : '-';
}

static int find_only_connected(struct ctl *ctl, char project[64]) {
  struct err err;
  AUTO_JSON json_t *reply = NULL;
  if (api_call(ctl, "GET", "/api/v1/repositories", NULL, &reply, &err) < 0)
    return ctl_fail(ctl, &err);

  const json_t *all = json_object_get(reply, "repositories");
  if (json_array_size(all) != 1)
    return ctl_usage(ctl, "specify the project with -p PROJECT");

  snprintf(project, 64, "%.63s", json_text(json_array_get(all, 0), "project"));
  return CTL_OK;
}

/* From --project, else from the name of the repository at `url`, else the only connected one. Returns an exit code. */
static int choose_project(struct ctl *ctl, const char *url, char project[64]) {
  const char *given = ctl_value(ctl, "project");
  if (given && !spec_name_valid(given))
    return ctl_usage(ctl, "--project: invalid project name");
  if (!given && !url)
    return find_only_connected(ctl, project);

  if (given)
    snprintf(project, 64, "%s", given);
  else
    name_after_repository(url, project);
  return spec_name_valid(project) ? CTL_OK : ctl_usage(ctl, "the repository's name is not a valid project name: specify one with -p PROJECT");
}

/* ---- its state ---- */

static bool is_busy(const json_t *link) {
  return text_has_word("pending building deploying", json_text(link, "state"));
}

static bool is_stuck(const json_t *link) {
  return text_has_word("failed held unreachable", json_text(link, "state"));
}

static void print_list(const char *name, const json_t *strings) {
  AUTO_BUF struct buf text = BUF_INIT(LINE_MAX_LEN);
  json_each(item, strings) {
    buf_printf(&text, "%s%s", text.len ? ", " : "", json_as_text(item));
  }
  view_line(name, buf_str(&text));
}

static void print_commit(const json_t *object) {
  AUTO_FREE char *text = xasprintf("%.10s %s", json_text(object, "commit"), json_text(object, "subject"));
  view_line("Commit", *json_text(object, "commit") ? text : "");
}

static void print_notes(const char *label, const json_t *notes) {
  fflush(stdout);
  json_each(note, notes) {
    view_say(stderr, "%s: %s", label, json_as_text(note));
  }
}

static void print_link(struct ctl *ctl, const json_t *link) {
  const json_t *settings = json_object_get(link, "settings");
  if (ctl->output == CTL_JSON) {
    ctl_print_json(ctl, link);
    return;
  }

  view_line("Project", json_text(link, "project"));
  view_line("Repository", json_text(settings, "repo"));
  view_line("Branch", json_text(settings, "branch"));
  view_line("Directory", json_text(settings, "directory"));
  view_line("File", json_text(settings, "file"));
  view_line("Domain", json_text(settings, "domain"));
  view_line("Webhook", *json_text(link, "webhook") ? json_text(link, "webhook") : "none: the branch is polled every minute");
  if (strcmp(json_text(link, "state"), "pending") != 0) /* else it is the previous commit */
    print_commit(link);
  view_line("State", json_text(link, "state"));
  view_line("Details", json_text(link, "message"));
  print_list("Services", json_object_get(link, "services"));
  print_notes("note", json_object_get(link, "notes"));
}

static void link_row(struct table *t, const json_t *link) {
  const json_t *settings = json_object_get(link, "settings");
  table_cell(t, TABLE_PLAIN, json_text(link, "project"));
  table_cell(t, TABLE_PLAIN, json_text(settings, "repo"));
  table_cell(t, TABLE_PLAIN, json_text(settings, "branch"));
  table_cellf(t, TABLE_PLAIN, "%.10s", json_text(link, "commit"));
  table_cell(t, is_stuck(link) ? TABLE_RED : TABLE_PLAIN, json_text(link, "state"));
  table_cell(t, TABLE_PLAIN, json_text(link, "message"));
}

int cmd_repo_status(struct ctl *ctl) {
  static const struct table_form form = {link_row, {"PROJECT", "REPOSITORY", "BRANCH", "COMMIT", "STATE", "DETAILS"}, .remark = "DETAILS"};
  if (!ctl_value(ctl, "project"))
    return view_list(ctl, "/api/v1/repositories", "repositories", &form, "No repository is connected. Run `orcactl repo connect URL`.\n");

  char project[64];
  int rc = choose_project(ctl, NULL, project);
  if (rc != CTL_OK)
    return rc;

  AUTO_FREE char *path = path_of(project, "repository");
  return api_show(ctl, "GET", path, NULL, print_link);
}

/* Prints the output of the running build, unless it is the one in `shown`. The repository's state reports a failure. */
static void show_build(struct ctl *ctl, const json_t *link, json_t **shown) {
  json_t *build = json_object_get(link, "build");
  if (ctl->output == CTL_JSON || strcmp(json_text(link, "state"), "building") != 0 || !json_is_object(build) || json_equal(build, *shown))
    return;

  json_decref(*shown);
  *shown = json_incref(build);

  AUTO_FREE char *service = xasprintf("%s/%s", json_text(link, "project"), json_text(build, "service"));
  AUTO_FREE char *image = NULL;
  build_await(ctl, service, (uint64_t)json_int(build, "number"), &image);
}

/* Waits for the result, unless --no-wait is given, and prints it with the members of `more`, which may be NULL. Takes link. */
static int await_result(struct ctl *ctl, const char *project, json_t *taken, json_t *more) {
  AUTO_JSON json_t *link = taken;
  AUTO_JSON json_t *shown = NULL;
  AUTO_FREE char *path = path_of(project, "repository");
  ctl_set_interrupt_note("the deploy continues: run `orcactl repo status -p %s` to see its result", project);

  while (is_busy(link) && !ctl_flag(ctl, "no-wait")) {
    struct err err;
    show_build(ctl, link, &shown);
    nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL);

    json_decref(TAKE(link));
    if (api_call(ctl, "GET", path, NULL, &link, &err) < 0)
      return ctl_fail(ctl, &err);
  }

  json_object_update(link, more);
  print_link(ctl, link);
  return is_stuck(link) ? CTL_FAILED : CTL_OK;
}

int cmd_repo_sync(struct ctl *ctl) {
  char project[64];
  int rc = choose_project(ctl, NULL, project);
  if (rc != CTL_OK)
    return rc;

  AUTO_FREE char *path = xasprintf("/api/v1/projects/%s/repository/sync?confirm=%s&overwrite=%s", project,
                                   ctl_flag(ctl, "confirm") ? "true" : "false", ctl_flag(ctl, "overwrite") ? "true" : "false");
  struct err err;
  json_t *link;
  if (api_call(ctl, "POST", path, NULL, &link, &err) < 0)
    return ctl_fail(ctl, &err);
  return await_result(ctl, project, link, NULL);
}

static void print_disconnected(struct ctl *ctl, const json_t *reply) {
  ctl_say(ctl, "%s is no longer deployed from its repository. Its services keep running.\n", CLEAN(json_text(reply, "removed")));
}

int cmd_repo_disconnect(struct ctl *ctl) {
  char project[64];
  int rc = choose_project(ctl, NULL, project);
  if (rc != CTL_OK)
    return rc;

  AUTO_FREE char *path = path_of(project, "repository");
  return api_show(ctl, "DELETE", path, NULL, print_disconnected);
}

/* ---- inspecting and connecting ---- */

/* NAME=VALUE sets a variable, and NAME alone removes it. */
static int apply_variables(struct ctl *ctl, json_t *settings) {
  if (!json_object_get(settings, "variables"))
    json_object_set_new(settings, "variables", json_object());

  json_t *variables = json_object_get(settings, "variables");
  const char *pair;
  for (size_t i = 0; (pair = ctl_value_at(ctl, "env", i)); i++) {
    size_t len = strcspn(pair, "=");
    if (!pair[len] && json_object_del(variables, pair) < 0)
      return ctl_usage(ctl, "--env: expected NAME=VALUE, or the name of a variable to remove");
    if (pair[len] && json_object_setn_new(variables, pair, len, json_string(pair + len + 1)) < 0)
      return ctl_usage(ctl, "--env: must be UTF-8 text");
  }
  return CTL_OK;
}

static int apply_options(struct ctl *ctl, json_t *settings) {
  static const char *const texts[][2] = {{"branch", "branch"}, {"path", "directory"}, {"file", "file"}, {"service", "service"}, {"domain", "domain"}};
  if (ctl->argc && json_object_set_new(settings, "repo", json_string(ctl->argv[0])) < 0)
    return ctl_usage(ctl, "URL: must be UTF-8 text");

  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
    const char *value = ctl_value(ctl, texts[i][0]);
    if (value && json_object_set_new(settings, texts[i][1], json_string(value)) < 0)
      return ctl_usage(ctl, "--%s: must be UTF-8 text", texts[i][0]);
  }

  const char *port = ctl_value(ctl, "port");
  if (port && (!*port || strlen(port) > 5 || port[strspn(port, "0123456789")]))
    return ctl_usage(ctl, "--port: expected a number from 1 to 65535");
  if (port)
    json_object_set_new(settings, "port", json_integer(atoi(port)));

  return apply_variables(ctl, settings);
}

/* The options change the project's current settings, if it is connected. */
static int choose_settings(struct ctl *ctl, const char *project, json_t **ret) {
  AUTO_FREE char *path = path_of(project, "repository");
  AUTO_JSON json_t *link = NULL;
  struct err err;
  if (api_call(ctl, "GET", path, NULL, &link, &err) < 0 && (err.code != ERR_NOT_FOUND || !ctl->argc))
    return ctl_fail(ctl, &err);

  /* The default project name may be that of another application. */
  const char *connected = json_text(json_object_get(link, "settings"), "repo");
  bool is_other = link && ctl->argc && !git_address_same(connected, ctl->argv[0]);
  if (is_other && !ctl_value(ctl, "project"))
    return ctl_usage(ctl, "project %s is connected to %s: specify the project with -p PROJECT", project, CLEAN(connected));

  *ret = allocated(link ? json_deep_copy(json_object_get(link, "settings")) : json_object());
  if (is_other) {
    json_object_del(*ret, "branch");
    json_object_del(*ret, "file");
  }
  return apply_options(ctl, *ret);
}

static void service_row(struct table *t, const json_t *service) {
  AUTO_BUF struct buf domains = BUF_INIT(LINE_MAX_LEN);
  view_join(json_object_get(service, "domains"), &domains);

  table_cellf(t, TABLE_PLAIN, "%s%s", json_text(service, "name"), json_flag(service, "job") ? " (job)" : "");
  if (*json_text(service, "inherit"))
    table_cellf(t, TABLE_PLAIN, "same as %s", json_text(service, "inherit"));
  else if (json_text_or_null(service, "build"))
    table_cellf(t, TABLE_PLAIN, "built from %s", json_text(service, "build"));
  else
    table_cell(t, TABLE_PLAIN, json_text(service, "image"));

  if (json_int(service, "port"))
    table_cellf(t, TABLE_PLAIN, "%d", (int)json_int(service, "port"));
  else
    table_cell(t, TABLE_PLAIN, "");
  table_cell(t, TABLE_PLAIN, buf_str(&domains));

  if (json_flag(service, "replaces"))
    table_cell(t, TABLE_YELLOW, "replaces an existing service");
  else
    table_cell(t, TABLE_PLAIN, json_flag(service, "release") ? "has a release command" : "");
}

static void print_contents(struct ctl *ctl, const json_t *contents) {
  static const struct table_form form = {service_row, {"SERVICE", "IMAGE", "PORT", "DOMAINS", "NOTE"}, .remark = "NOTE"};
  view_line("Branch", json_text(contents, "branch"));
  print_commit(contents);
  view_line("File", json_text(contents, "file"));
  print_list("Needs secret", json_object_get(contents, "missing_secrets"));

  if (json_array_size(json_object_get(contents, "services"))) {
    putchar('\n');
    view_table(ctl, &form, json_object_get(contents, "services"), NULL);
    putchar('\n');
  }
  print_notes("error", json_object_get(contents, "errors"));
}

struct inspection {
  char project[64];
  json_t *settings, *contents;
};

static void inspection_fini(struct inspection *inspection) {
  json_decref(inspection->settings);
  json_decref(inspection->contents);
}

static int inspect(struct ctl *ctl, struct inspection *inspection) {
  int rc = choose_project(ctl, ctl->argc ? ctl->argv[0] : NULL, inspection->project);
  if (rc == CTL_OK)
    rc = choose_settings(ctl, inspection->project, &inspection->settings);
  if (rc != CTL_OK)
    return rc;

  AUTO_FREE char *path = path_of(inspection->project, "repository/inspect");
  struct err err;
  if (api_call(ctl, "POST", path, inspection->settings, &inspection->contents, &err) < 0)
    return ctl_fail(ctl, &err);

  if (ctl->output != CTL_JSON)
    print_contents(ctl, inspection->contents);
  return json_array_size(json_object_get(inspection->contents, "errors")) ? CTL_FAILED : CTL_OK;
}

int cmd_repo_inspect(struct ctl *ctl) {
  AUTO(inspection_fini) struct inspection inspection = {0};
  int rc = inspect(ctl, &inspection);

  if (inspection.contents && ctl->output == CTL_JSON)
    ctl_print_json(ctl, inspection.contents);
  else
    print_notes("note", json_object_get(inspection.contents, "notes"));
  return rc;
}

static bool replaces_services(const json_t *contents) {
  json_each(service, json_object_get(contents, "services")) {
    if (json_flag(service, "replaces"))
      return true;
  }
  return false;
}

/* Creates the project's webhook, or turns on its previews. Adds the URL and secret of a new one to `created`. */
static int set_up_webhook(struct ctl *ctl, json_t *link, json_t *created) {
  const char *project = json_text(link, "project"), *id = json_text_or_null(link, "webhook");
  bool previews = ctl_flag(ctl, "previews");
  if (id && !previews)
    return CTL_OK;

  AUTO_JSON json_t *body = allocated(json_pack("{s:s, s:s, s:b, s:s*, s:b}", "repo", json_text(json_object_get(link, "settings"), "repo"), "project",
                                               project, "whole_project", true, "previews", previews ? project : NULL, "new_secret", !id));
  AUTO_FREE char *path = xasprintf("/api/v1/webhooks%s%s", id ? "/" : "", id ? id : "");
  AUTO_JSON json_t *reply = NULL;
  struct err err;
  if (api_call(ctl, id ? "PUT" : "POST", path, body, &reply, &err) < 0)
    return err.code == ERR_DENIED && !previews ? CTL_OK : ctl_fail(ctl, &err); /* only admins create webhooks; polling works without one */

  if (!id) {
    json_object_set(link, "webhook", json_object_get(json_object_get(reply, "webhook"), "id"));
    json_object_set(created, "webhook_url", json_object_get(reply, "url"));
    json_object_set(created, "webhook_secret", json_object_get(reply, "secret"));
    ctl_say(ctl, "Add this webhook to the repository. The secret is shown only once.\n");
    if (*json_text(reply, "url") == '/')
      ctl_say(ctl, "Prefix its path with a cluster URL that the git host can reach.\n");
    ctl_say(ctl, "URL:     %sgithub  (or gitlab, gitea, generic)\nSecret:  %s\n", CLEAN(json_text(reply, "url")), CLEAN(json_text(reply, "secret")));
  }
  ctl_say(ctl, "Events:  push%s\n\n", previews ? ", pull requests (GitLab: merge requests)" : "");
  fflush(stdout);
  return CTL_OK;
}

int cmd_repo_connect(struct ctl *ctl) {
  AUTO(inspection_fini) struct inspection inspection = {0};
  int rc = inspect(ctl, &inspection);
  if (rc != CTL_OK && inspection.contents && ctl->output == CTL_JSON)
    ctl_print_json(ctl, inspection.contents);

  bool replaces = replaces_services(inspection.contents);
  if (rc == CTL_OK && replaces) {
    print_notes("note", json_object_get(inspection.contents, "notes"));
    rc = ctl_confirm(ctl, "Replace the existing services with those of the repository?");
  }
  if (rc != CTL_OK)
    return rc;

  AUTO_FREE char *path = xasprintf("/api/v1/projects/%s/repository%s%s", inspection.project, replaces ? "?confirm=" : "",
                                   replaces ? json_text(inspection.contents, "commit") : "");
  AUTO_JSON json_t *link = NULL;
  struct err err;
  if (api_call(ctl, "PUT", path, inspection.settings, &link, &err) < 0)
    return ctl_fail(ctl, &err);

  AUTO_JSON json_t *created = allocated(json_object());
  rc = set_up_webhook(ctl, link, created);
  return rc == CTL_OK ? await_result(ctl, inspection.project, TAKE(link), created) : rc;
}

/* ---- commit statuses ---- */

static void print_statuses(struct ctl *ctl, const json_t *reply) {
  if (*json_text(reply, "host"))
    ctl_say(ctl, "Commit statuses are sent to %s (%s).\n", CLEAN(json_text(reply, "url")), CLEAN(json_text(reply, "host")));
  else
    ctl_say(ctl, "The project has no token for commit statuses.\n");
}

static int set_statuses(struct ctl *ctl, const char *project, const char *path) {
  AUTO_FREE char *link_path = path_of(project, "repository");
  AUTO_JSON json_t *link = NULL;
  struct err err;
  if (!ctl_value(ctl, "repo") && api_call(ctl, "GET", link_path, NULL, &link, &err) < 0)
    return err.code == ERR_NOT_FOUND ? ctl_usage(ctl, "project %s has no connected repository: specify --repo URL", project) : ctl_fail(ctl, &err);

  AUTO(buf_wipe) struct buf token = BUF_INIT(TOKEN_MAX);
  if (prompt_hidden("Access token (input is not shown): ", &token, &err) < 0)
    return ctl_fail(ctl, &err);

  const char *repo = link ? json_text(json_object_get(link, "settings"), "repo") : ctl_value(ctl, "repo");
  AUTO_JSON json_t *body = json_pack("{s:s, s:s, s:s}", "host", ctl->argv[0], "repo", repo, "token", buf_str(&token));
  if (!body)
    return ctl_usage(ctl, "the token or an argument is not UTF-8 text");
  return api_show(ctl, "PUT", path, body, print_statuses);
}

int cmd_repo_statuses(struct ctl *ctl) {
  char project[64];
  int rc = choose_project(ctl, NULL, project);
  if (rc != CTL_OK)
    return rc;

  AUTO_FREE char *path = path_of(project, "commit-statuses");
  if (!ctl->argc)
    return api_show(ctl, "GET", path, NULL, print_statuses);
  if (strcmp(ctl->argv[0], "off") == 0)
    return api_show(ctl, "DELETE", path, NULL, print_statuses);
  if (!text_has_word("github gitlab gitea", ctl->argv[0]))
    return ctl_usage(ctl, "expected github, gitlab, gitea or off");
  return set_statuses(ctl, project, path);
}
