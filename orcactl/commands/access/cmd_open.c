/* orcactl open: shows a service or the web UI in a browser. */
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/commands/access/browser.h"
#include "orcactl/commands/access/cmd_web.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/current_project.h"
#include "orcactl/setup/run_program.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

static int open_url(struct ctl *ctl, const char *url) {
  struct err err;
  if (browser_check_url(url, &err) < 0)
    return ctl_fail(ctl, &err);

  ctl_say(ctl, "%s\n", url);
  ctl_print_done(ctl, "url", json_string(url));
  const char *browser = browser_find();
  if (!browser || ctl->output == CTL_JSON)
    return CTL_OK;

  fflush(stdout);
  unsetenv("ORCA_TOKEN");
  if (run_program((const char *const[]){browser, url, NULL}, &err) < 0)
    view_say(stderr, "warning: failed to start a browser (%s): open the URL manually", err.msg);
  return CTL_OK;
}

/* Returns NULL for wildcard domains, UDP ports and port ranges. The caller frees the URL. */
static char *url_of_address(const char *address) {
  if (browser_url_is_http(address))
    return strchr(address, '*') ? NULL : xstrdup(address);
  return strpbrk(address, "/-") ? NULL : xasprintf("http://%s/", address);
}

static int fail_lookup(struct ctl *ctl, const char *name, const struct err *cause) {
  char path[512];
  struct err err;
  if (cause->code == ERR_NOT_FOUND && api_job_path(name, "", "", path, &err) == 0 && api_call(ctl, "GET", path, NULL, NULL, &err) == 0)
    return ctl_error(ctl, ERR_UNPROCESSABLE, "%s is a job and has no URL", name);
  return ctl_fail(ctl, cause);
}

static int open_service(struct ctl *ctl, const char *name) {
  AUTO_JSON json_t *service = NULL;
  char path[512];
  struct err err;
  if (api_service_path(name, "", "", path, &err) < 0 || api_call(ctl, "GET", path, NULL, &service, &err) < 0)
    return fail_lookup(ctl, name, &err);

  json_each(address, json_object_get(service, "addresses")) {
    AUTO_FREE char *url = url_of_address(json_as_text(address));
    if (url)
      return open_url(ctl, url);
  }
  return ctl_error(ctl, ERR_UNPROCESSABLE, "%s has no URL: set its `domain`, or run `orcactl port-forward %s LOCAL:PORT`", name, name);
}

static int open_web_ui(struct ctl *ctl) {
  struct err err;
  AUTO_JSON json_t *link = web_link(ctl, &err);
  if (!link)
    return err.code == ERR_UNSUPPORTED ? open_url(ctl, ctl->context.url) : ctl_fail(ctl, &err);

  const char *login = json_text(link, "url");
  if (isatty(STDERR_FILENO) && ctl->output != CTL_JSON)
    view_say(stderr, "If you are not logged in yet, use this one-time link: %s", login);

  /* Other users can read the browser's arguments, so the login code is removed. */
  AUTO_FREE char *url = xstrndup(login, strcspn(login, "#"));
  return open_url(ctl, url);
}

static int open_project(struct ctl *ctl, const char *project) {
  AUTO_JSON json_t *status = NULL;
  struct err err;
  if (api_call(ctl, "GET", "/api/v1/status", NULL, &status, &err) < 0)
    return ctl_fail(ctl, &err);

  AUTO_FREE char *name = NULL;
  json_each(service, json_object_get(status, "services")) {
    if (strcmp(json_text(service, "project"), project) != 0 || !*json_text(service, "domain"))
      continue;
    if (name)
      return open_web_ui(ctl);

    name = xasprintf("%s/%s", project, json_text(service, "name"));
  }
  return name ? open_service(ctl, name) : open_web_ui(ctl);
}

int cmd_open(struct ctl *ctl) {
  if (ctl->argc)
    return open_service(ctl, ctl->argv[0]);

  const char *project = ctl_value(ctl, "project") ? ctl_value(ctl, "project") : current_project_name(ctl);
  return project ? open_project(ctl, project) : open_web_ui(ctl);
}
