/* registry login, import, list, logout. */
#include <stdio.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/http/http.h"
#include "common/image_ref.h"
#include "common/json.h"
#include "common/registry_client.h"
#include "orcactl/commands/access/docker_logins.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/current_project.h"
#include "orcactl/terminal/prompt.h"
#include "orcactl/terminal/table.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

#define PASSWORD_MAX ((size_t)16 << 10)

/* "/api/v1/registries" + tail + "?project=P" */
static int registries_path(const struct ctl *ctl, const char *name, char out[1024], struct err *err) {
  const char *project = ctl_value(ctl, "project");
  char at[400] = "", of[200] = "";
  if ((name && http_escape(name, at, sizeof at) < 0) || (project && http_escape(project, of, sizeof of) < 0))
    return err_set(err, ERR_INVALID, "the registry or project name is too long");
  snprintf(out, 1024, "/api/v1/registries%s%s%s%s", name ? "/" : "", at, project ? "?project=" : "", of);
  return 0;
}

/* From this machine: a master that tried it would let a project's token send requests to every address that the master reaches. Nodes may reach a
 * registry that this machine doesn't, so only a refusal counts. The API refuses what is no host, and empty values. */
static int try_login(const char *name, const char *user, const char *password, struct err *err) {
  char host[IMAGE_REF_HOST_MAX];
  struct registry registry;
  if (!image_ref_registry_host(name, host) || !*user || !*password)
    return 0;
  registry_init(&registry, host, user, password);
  enum registry_verdict verdict = registry_try_login(&registry, err);
  crypto_wipe(registry.token, sizeof registry.token);
  if (verdict == REGISTRY_UNKNOWN)
    view_say(stderr, "warning: failed to verify the credentials from this machine: %s", err->msg);
  if (verdict != REGISTRY_REFUSES)
    return 0;
  return err_set(err, ERR_UNPROCESSABLE, "%s rejected the username or password, so nothing was saved; use --no-verify to skip this check", host);
}

static void warn_if_temporary(const json_t *registry) {
  if (*json_text(registry, "expires"))
    view_say(stderr, "warning: this registry issues temporary passwords, and this one expires by %s: run this command on a schedule to renew it",
             json_text(registry, "expires"));
}

struct credentials {
  const char *host, *user, *password;
};

/* Verifies and stores the credentials. Returns the response, which the caller decrefs, or NULL. */
static json_t *save(struct ctl *ctl, const struct credentials *credentials, struct err *err) {
  char path[1024];
  if (registries_path(ctl, NULL, path, err) < 0)
    return NULL;

  AUTO_JSON json_t *body = json_pack("{s:s, s:s, s:s}", "host", credentials->host, "username", credentials->user, "password", credentials->password);
  if (!body) {
    err_set(err, ERR_INVALID, "the host, username and password must be valid UTF-8");
    return NULL;
  }

  const char *expires = ctl_value(ctl, "expires");
  if (expires && json_object_set_new(body, "expires", json_string(expires)) < 0) {
    err_set(err, ERR_INVALID, "--expires must be a time or a duration, such as 720h");
    return NULL;
  }
  if (!ctl_flag(ctl, "no-verify") && try_login(credentials->host, credentials->user, credentials->password, err) < 0)
    return NULL;

  json_t *reply = NULL;
  if (api_call(ctl, "POST", path, body, &reply, err) < 0)
    return NULL;

  const json_t *registry = json_object_get(reply, "registry");
  ctl_say(ctl, "%s: credentials saved\n", CLEAN(json_text(registry, "host")));
  if (!expires)
    warn_if_temporary(registry);
  return reply;
}

static int check_project(struct ctl *ctl) {
  if (ctl_value(ctl, "project") && !*ctl_value(ctl, "project"))
    return ctl_usage(ctl, "--project is empty: specify a project, or omit the option for all projects");

  if (ctl_value(ctl, "project"))
    current_project_warn_if_unknown(ctl, ctl_value(ctl, "project"));
  return CTL_OK;
}

int cmd_registry_login(struct ctl *ctl) {
  const char *user = ctl_value(ctl, "username");
  if (!user)
    return ctl_usage(ctl, "specify the registry username with -u USER");
  if (check_project(ctl) != CTL_OK)
    return CTL_USAGE;

  struct err err;
  char prompt[256];
  AUTO(buf_wipe) struct buf password = BUF_INIT(PASSWORD_MAX);
  snprintf(prompt, sizeof prompt, "Password for %.80s at %.80s (input is not shown): ", user, ctl->argv[0]);
  if (prompt_hidden(prompt, &password, &err) < 0)
    return ctl_fail(ctl, &err);

  AUTO_JSON json_t *reply = save(ctl, &(struct credentials){ctl->argv[0], user, buf_str(&password)}, &err);
  if (!reply)
    return ctl_fail(ctl, &err);
  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, reply);
  return CTL_OK;
}

/* ---- import ---- */

static int add_named_hosts(struct ctl *ctl, json_t *hosts) {
  for (int i = 0; i < ctl->argc; i++) {
    char host[IMAGE_REF_HOST_MAX];
    if (!image_ref_registry_host(ctl->argv[i], host))
      return ctl_usage(ctl, "%.100s: expected a registry host as it appears in image names, such as ghcr.io", ctl->argv[i]);
    json_array_append_new(hosts, json_string(host));
  }
  return CTL_OK;
}

/* A workstation may have personal credentials that are not meant for the cluster. */
static int add_confirmed_hosts(struct ctl *ctl, json_t *config, json_t *hosts) {
  AUTO_JSON json_t *all = docker_config_hosts(config);
  if (!json_array_size(all))
    return ctl_error(ctl, ERR_NOT_FOUND, "Docker has no registry credentials on this machine: run `docker login` first");
  json_array_extend(hosts, all);

  AUTO_BUF struct buf names = BUF_INIT((size_t)1 << 20);
  view_join(hosts, &names);
  const char *project = ctl_value(ctl, "project");
  AUTO_FREE char *question = xasprintf("Store your Docker credentials for %s in the cluster, replacing those of %s%s?", buf_str(&names),
                                       project ? "project " : "all projects", project ? project : "");
  return ctl_confirm(ctl, question);
}

static int import_host(struct ctl *ctl, json_t *config, const char *host, json_t *imported, struct err *err) {
  AUTO(docker_login_fini) struct docker_login login = {0};
  if (docker_login_get(config, host, &login, err) < 0)
    return err_context(err, "%s", host);

  AUTO_JSON json_t *reply = save(ctl, &(struct credentials){host, buf_str(&login.user), buf_str(&login.password)}, err);
  if (!reply)
    return -1;

  json_array_append(imported, json_object_get(reply, "registry"));
  return 0;
}

int cmd_registry_import(struct ctl *ctl) {
  if (check_project(ctl) != CTL_OK)
    return CTL_USAGE;

  struct err err;
  AUTO_JSON json_t *config = docker_config_read(&err);
  if (!config)
    return ctl_fail(ctl, &err);

  AUTO_JSON json_t *hosts = allocated(json_array());
  int code = ctl->argc ? add_named_hosts(ctl, hosts) : add_confirmed_hosts(ctl, config, hosts);
  if (code != CTL_OK)
    return code;

  /* One expired login must not prevent the others. */
  json_t *imported = allocated(json_array());
  json_each(host, hosts) {
    if (code != CTL_UNREACHABLE && code != CTL_DENIED && import_host(ctl, config, json_as_text(host), imported, &err) < 0)
      code = ctl_fail(ctl, &err);
  }

  ctl_print_done(ctl, "registries", imported);
  return code;
}

/* ---- list, logout ---- */

static void row(struct table *t, const json_t *one) {
  const char *project = json_text(one, "project");
  table_cell(t, TABLE_PLAIN, json_text(one, "host"));
  table_cell(t, TABLE_PLAIN, *project ? project : "(all)");
  table_cell(t, TABLE_PLAIN, json_text(one, "username"));
  table_cell(t, TABLE_PLAIN, AGE(json_text(one, "updated")));
  table_cell(t, TABLE_PLAIN, json_text(one, "updated_by"));
  table_cell(t, TABLE_PLAIN, json_text(one, "expires"));
}

int cmd_registry_list(struct ctl *ctl) {
  static const struct table_form form = {row, {"REGISTRY", "PROJECT", "USER", "AGE", "BY", "EXPIRES"}, .minor = "BY,AGE"};
  return view_list(ctl, "/api/v1/registries", "registries", &form, NULL);
}

int cmd_registry_logout(struct ctl *ctl) {
  struct err err;
  char path[1024];
  if (registries_path(ctl, ctl->argv[0], path, &err) < 0 || api_call(ctl, "DELETE", path, NULL, NULL, &err) < 0)
    return ctl_fail(ctl, &err);
  if (ctl->output == CTL_JSON)
    ctl_print_done(ctl, "removed", json_pack("[s]", ctl->argv[0]));
  else
    printf("%s: credentials deleted\n", CLEAN(ctl->argv[0]));
  return CTL_OK;
}
