/* orcactl setup: from bare servers to a cluster that serves an example over HTTPS. Each step looks first at what is there. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/json.h"
#include "common/spec/spec_table.h"
#include "orcactl/commands/token_join.h"
#include "orcactl/connect/context.h"
#include "orcactl/core/api.h"
#include "orcactl/setup/run_program.h"
#include "orcactl/setup/server.h"
#include "orcactl/views/view.h"

#define SERVERS_MAX 31 /* nodes of a cluster */
#define CERTIFICATE_SECONDS 180

static void say(const struct ctl *ctl, const char *where, const char *what) {
  if (ctl->output != CTL_JSON)
    view_say(stdout, "%s%s%s", where, *where ? ": " : "", what);
  fflush(stdout);
}

/* ---- what was asked for ---- */

static bool is_email(const char *text) {
  const char *at = strchr(text, '@');
  return at && at != text && at[1] && !strchr(at + 1, '@') &&
         strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789@.+_-") == strlen(text);
}

static int check_arguments(struct ctl *ctl) {
  const char *domain = ctl_value(ctl, "domain"), *email = ctl_value(ctl, "email");
  if (!domain || !email)
    return ctl_usage(ctl, "want --domain example.com and --email ops@example.com");
  if (spec_check_host(domain) || *domain == '*' || !strchr(domain, '.'))
    return ctl_usage(ctl, "--domain %s: want a name like example.com", domain);
  if (!is_email(email))
    return ctl_usage(ctl, "--email %s: want an address like ops@example.com", email);
  if (ctl->argc > SERVERS_MAX)
    return ctl_usage(ctl, "a cluster has at most %d nodes", SERVERS_MAX);
  for (int i = 0; i < ctl->argc; i++) {
    if (!token_join_is_target(ctl->argv[i]))
      return ctl_usage(ctl, "%s: want USER@HOST, as for ssh", ctl->argv[i]);
    for (int j = 0; j < i; j++)
      if (strcmp(ctl->argv[i], ctl->argv[j]) == 0)
        return ctl_usage(ctl, "%s is there twice", ctl->argv[i]);
  }
  return CTL_OK;
}

/* --packages, or where this machine has orca's from. */
static int find_packages(const struct ctl *ctl, char out[PATH_MAX], struct err *err) {
  static const char carried[] = "/usr/share/orca/packages";
  const char *given = ctl_value(ctl, "packages");
  char line[512];
  out[0] = 0;
  FILE *f = given ? NULL : fopen("/etc/apt/sources.list.d/orca.sources", "re");
  while (f && fgets(line, sizeof line, f))
    if (sscanf(line, "URIs: %500s", out) == 1)
      break;
  if (f)
    (void)fclose(f);
  if (given)
    snprintf(out, PATH_MAX, "%s", given);
  else if (!*out && access(carried, R_OK) == 0)
    snprintf(out, PATH_MAX, "%s", carried);
  return *out ? 0 : err_set(err, ERR_NOT_FOUND, "where are orca's packages? --packages takes the address of a repository (https://…), or a folder");
}

/* ---- the cluster ---- */

static int use_context(struct ctl *ctl, struct context *context, struct err *err) {
  ctl->context = *context;
  ctl->has_context = true;
  return api_call(ctl, "GET", "/api/v1/cluster/info", NULL, NULL, err);
}

/* A context for the cluster of the first server: that of an earlier run, or a new one. */
static int connect(struct ctl *ctl, const struct server *first, struct err *err) {
  struct context context = {0};
  struct server_login login = {0};
  char name[64], url[200];
  size_t n = 0;
  for (const char *p = ctl_value(ctl, "domain"); *p && n < sizeof name - 1; p++)
    name[n++] = *p == '.' ? '-' : *p;
  name[n] = 0;
  const char *wanted = ctl->context_name ? ctl->context_name : name;
  snprintf(url, sizeof url, strchr(first->address, ':') ? "https://[%s]:6880" : "https://%s:6880", first->address);
  if (first->is_node && context_load(wanted, &context, NULL) == 0 && strcmp(context.url, url) == 0 && use_context(ctl, &context, err) == 0)
    return 0;
  context = (struct context){0};
  int rc = server_start(first, &login, err);
  if (rc == 0) {
    snprintf(context.name, sizeof context.name, "%s", wanted);
    snprintf(context.url, sizeof context.url, "%s", url);
    snprintf(context.token, sizeof context.token, "%s", login.token);
    snprintf(context.ca, sizeof context.ca, "%s", login.ca);
    rc = context_save(&context, true, err);
  }
  crypto_wipe(&login, sizeof login);
  /* The proxy opens the address a moment after the API has accepted it. */
  for (int tries = 0; rc == 0 && use_context(ctl, &context, err) < 0; tries++) {
    if (tries == 100)
      return err_context(err, "its API does not answer at %s; is port 6880 open?", url);
    nanosleep(&(struct timespec){.tv_nsec = 200000000}, NULL);
  }
  return rc;
}

static int has_node(struct ctl *ctl, const char *address, bool *ret, struct err *err) {
  json_t *reply;
  *ret = false;
  if (api_call(ctl, "GET", "/api/v1/nodes", NULL, &reply, err) < 0)
    return -1;
  json_each(node, json_object_get(reply, "nodes")) *ret |= strcmp(json_text(node, "address"), address) == 0;
  json_decref(reply);
  return 0;
}

static int add_server(struct ctl *ctl, const struct server *server, bool master) {
  struct err err;
  bool is_there;
  if (has_node(ctl, server->address, &is_there, &err) < 0)
    return ctl_fail(ctl, &err);
  if (is_there) {
    say(ctl, server->target, "is a node already");
    return CTL_OK;
  }
  if (server->is_node)
    return ctl_error(ctl, ERR_CONFLICT,
                     "%s: it is a node of another cluster. To take it, delete orca's files there: apt-get purge orca-worker orca-common",
                     server->target);
  say(ctl, server->target, master ? "joins as a master" : "joins");
  int rc = token_join_machine(ctl, server->target, master);
  if (rc != CTL_OK)
    view_say(stderr, "orcactl: %s did not join. Run the same command again when the cause is removed", server->target);
  return rc;
}

/* ---- the example ---- */

static int write_file(const char *dir, const char *below, const char *text, struct err *err) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/%s", dir, below);
  char *slash = strrchr(path, '/');
  *slash = 0;
  if (file_mkdir_p(path, 0755, err) < 0)
    return -1;
  *slash = '/';
  return file_write(path, text, strlen(text), 0644, err);
}

static int write_infra(const struct ctl *ctl, const char *dir, const struct server *first, struct err *err) {
  char text[2048], path[PATH_MAX];
  const char *domain = ctl_value(ctl, "domain");
  snprintf(path, sizeof path, "%s/cluster.toml", dir);
  if (access(path, F_OK) == 0)
    return 0;
  if (errno != ENOENT)
    return err_errno(err, errno, "%s", path);
  snprintf(text, sizeof text,
           "[[service]]\n"
           "name = \"hello\"\n"
           "image = \"nginx:alpine\"\n"
           "port = 80\n"
           "domain = \"hello.%s\"\n"
           "replicas = 2\n",
           domain);
  if (write_file(dir, "services/hello/service.toml", text, err) < 0)
    return -1;
  snprintf(text, sizeof text,
           "[cluster]\n"
           "name = \"production\"\n"
           "domain = \"%s\"                 # the API and the web page: https://orca.%s/\n\n"
           "[api]\n"
           "listen = [\"%s:6880\"]\n"
           "tls = true\n\n"
           "[acme]\n"
           "email = \"%s\"\n",
           domain, domain, first->address, ctl_value(ctl, "email"));
  return write_file(dir, "cluster.toml", text, err); /* last: with it, nothing is written again */
}

static int deploy(const struct ctl *ctl, const char *dir, struct err *err) {
  const char *const argv[] = {"/proc/self/exe", "-C", dir, "--context", ctl->context.name, "deploy", NULL};
  return run_program(argv, err);
}

/* Waits for the certificates of all services. ret: the first name without one, and why. */
static int wait_for_certificates(struct ctl *ctl, struct err *err) {
  for (int seconds = 0;; seconds++) {
    json_t *reply;
    char name[256] = "", why[300] = "";
    if (api_call(ctl, "GET", "/api/v1/certificates", NULL, &reply, err) < 0)
      return -1;
    json_each(one, json_object_get(reply, "certificates")) {
      if (!*json_text(one, "service") || strcmp(json_text(one, "state"), "valid") == 0 || *name)
        continue;
      snprintf(name, sizeof name, "%s", json_text(one, "name"));
      snprintf(why, sizeof why, "%s", json_text(one, "error"));
    }
    if (!*name)
      json_each(one, json_object_get(reply, "certificates")) if (*json_text(one, "service")) {
        char url[300];
        snprintf(url, sizeof url, "https://%s/", json_text(one, "name"));
        say(ctl, "", url);
      }
    json_decref(reply);
    if (!*name)
      return 0;
    if (seconds == CERTIFICATE_SECONDS)
      return err_set(err, ERR_TIMEOUT, "%s has no certificate yet%s%s. `orcactl cert explain %s` says what to do; the order goes on by itself", name,
                     *why ? ": " : "", why, name);
    nanosleep(&(struct timespec){.tv_sec = 1}, NULL);
  }
}

/* ---- */

static int prepare_first(struct ctl *ctl, const struct server *first) {
  struct err err;
  char from[PATH_MAX];
  int rc = 0;
  if (!first->has_orca) {
    rc = find_packages(ctl, from, &err);
    if (rc < 0)
      return ctl_fail(ctl, &err);
    say(ctl, first->target, "installing orca");
    rc = server_install(first, from, &err);
  }
  if (rc == 0 && !first->is_node)
    say(ctl, first->target, "becomes the first master");
  if (rc == 0)
    rc = connect(ctl, first, &err);
  if (rc == 0)
    return CTL_OK;
  err_context(&err, "%s", first->target);
  return ctl_fail(ctl, &err);
}

/* All of them, before anything is changed on one. */
static int check_servers(struct ctl *ctl, struct server *servers) {
  int failed = 0;
  for (int i = 0; i < ctl->argc; i++) {
    struct err err;
    servers[i].target = ctl->argv[i];
    if (server_check(&servers[i], &err) < 0) {
      err_context(&err, "%s", ctl->argv[i]);
      failed = ctl_fail(ctl, &err);
    }
  }
  return failed;
}

int cmd_setup(struct ctl *ctl) {
  struct server servers[SERVERS_MAX] = {0};
  struct err err;
  const char *dir = ctl->dir ? ctl->dir : "infra";
  int code = check_arguments(ctl);
  servers[0].target = ctl->argv[0]; /* there is one */
  if (code == CTL_OK)
    code = check_servers(ctl, servers);
  if (code == CTL_OK)
    code = prepare_first(ctl, &servers[0]);
  for (int i = 1; i < ctl->argc && code == CTL_OK; i++)
    code = add_server(ctl, &servers[i], ctl->argc > 2 && i < 3);
  if (code != CTL_OK)
    return code;
  if (write_infra(ctl, dir, &servers[0], &err) < 0 || deploy(ctl, dir, &err) < 0 || wait_for_certificates(ctl, &err) < 0)
    return ctl_fail(ctl, &err);
  ctl_print_done(ctl, "context", json_string(ctl->context.name));
  return CTL_OK;
}
