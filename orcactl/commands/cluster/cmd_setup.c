/* orcactl setup: from bare servers to a cluster that serves an example over HTTPS. Each step looks first at what is there. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/json.h"
#include "common/packages/apt_source.h"
#include "common/spec/spec_table.h"
#include "common/text_elide.h"
#include "orcactl/commands/access/cmd_web.h"
#include "orcactl/commands/access/owner_account.h"
#include "orcactl/commands/access/token_join.h"
#include "orcactl/connect/context.h"
#include "orcactl/core/api.h"
#include "orcactl/infra/infra.h"
#include "orcactl/setup/cluster_plan.h"
#include "orcactl/setup/run_program.h"
#include "orcactl/views/view.h"
#include "orcactl/commands/cluster/local_setup.h"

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

/* Accepts only characters that need no escape in a TOML string. */
static bool is_https_url(const char *text) {
  return strncmp(text, "https://", 8) == 0 && text[8] &&
         strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:/[].~%+_-") == strlen(text);
}

static int check_acme_options(struct ctl *ctl) {
  const char *email = ctl_value(ctl, "email"), *directory = ctl_value(ctl, "acme-directory");
  if (ctl_flag(ctl, "no-acme"))
    return email || directory ? ctl_usage(ctl, "--no-acme cannot be combined with --email or --acme-directory") : CTL_OK;

  if (!is_email(email))
    return ctl_usage(ctl, "--email %s: expected an address such as ops@example.com", email);
  if (directory && !is_https_url(directory))
    return ctl_usage(ctl, "--acme-directory %s: expected a URL such as https://ca.example.com/acme/directory", directory);
  return CTL_OK;
}

static int check_arguments(struct ctl *ctl) {
  const char *domain = ctl_value(ctl, "domain");
  if (!ctl->argc)
    return ctl_usage(ctl, "specify the servers as USER@HOST, or use --local to set up this server");
  if (ctl_value(ctl, "public-address"))
    return ctl_usage(ctl, "--public-address requires --local");
  if (!domain || !(ctl_value(ctl, "email") || ctl_flag(ctl, "no-acme")))
    return ctl_usage(ctl, "--domain and --email are required");
  if (spec_check_host(domain) || *domain == '*' || !strchr(domain, '.'))
    return ctl_usage(ctl, "--domain %s: expected a domain such as example.com", domain);

  int code = check_acme_options(ctl);
  if (code != CTL_OK)
    return code;

  if ((size_t)ctl->argc > CLUSTER_SERVERS_MAX)
    return ctl_usage(ctl, "a cluster can have at most %u nodes", CLUSTER_SERVERS_MAX);
  for (int i = 0; i < ctl->argc; i++) {
    if (!token_join_is_target(ctl->argv[i]))
      return ctl_usage(ctl, "%s: expected an SSH destination, USER@HOST", ctl->argv[i]);
    for (int j = 0; j < i; j++)
      if (strcmp(ctl->argv[i], ctl->argv[j]) == 0)
        return ctl_usage(ctl, "%s is listed twice", ctl->argv[i]);
  }
  return token_join_check_network(ctl);
}

static const char *infra_dir(const struct ctl *ctl) {
  return ctl->dir ? ctl->dir : "infra";
}

/* Selects the package source: --packages, $ORCA_PACKAGES, or the source of this machine's installation. */
static int find_packages(const struct ctl *ctl, char out[PATH_MAX], struct err *err) {
  const char *given = ctl_value(ctl, "packages") ? ctl_value(ctl, "packages") : getenv("ORCA_PACKAGES");
  char source[APT_SOURCE_MAX];
  apt_source_read(source);
  if (given)
    snprintf(out, PATH_MAX, "%s", given);
  else if (!apt_source_installer(source, out, PATH_MAX) && access(PACKAGE_CARRIED_DIR, R_OK) == 0)
    snprintf(out, PATH_MAX, "%s", PACKAGE_CARRIED_DIR);
  return *out ? 0 : err_set(err, ERR_NOT_FOUND, "orca packages not found: specify a repository URL or a directory with --packages");
}

/* ---- the cluster ---- */

static void name_context(const struct ctl *ctl, char out[64]) {
  snprintf(out, 64, "%s", ctl->context_name ? ctl->context_name : ctl_value(ctl, "domain"));
  for (char *dot = out; !ctl->context_name && (dot = strchr(dot, '.'));)
    *dot = '-';
}

/* ret_id: of the cluster that answers. */
static int use_context(struct ctl *ctl, const struct context *context, char ret_id[64], struct err *err) {
  json_t *info;
  ctl->context = *context;
  ctl->has_context = true;
  if (api_call(ctl, "GET", "/api/v1/cluster/info", NULL, &info, err) < 0)
    return -1;
  snprintf(ret_id, 64, "%s", json_text(info, "id"));
  json_decref(info);
  return 0;
}

/* Makes the server a master unless it is one, and saves a context with a new token from there. */
static int log_in(struct ctl *ctl, const struct server *first, const struct server_overlay *overlay, struct err *err) {
  struct context context = {0};
  struct server_login login = {0};
  char id[64];
  name_context(ctl, context.name);
  snprintf(context.url, sizeof context.url, strchr(first->host, ':') ? "https://[%.230s]:6880" : "https://%.230s:6880", first->host);
  int rc = server_start(first, overlay, &login, err);
  if (rc == 0) {
    snprintf(context.token, sizeof context.token, "%s", login.token);
    snprintf(context.ca, sizeof context.ca, "%s", login.ca);
    rc = context_save(&context, true, err);
  }
  crypto_wipe(&login, sizeof login);
  /* The proxy opens the address a moment after the API has accepted it. */
  for (int tries = 0; rc == 0 && use_context(ctl, &context, id, err) < 0; tries++) {
    if (tries == 100)
      rc = err_context(err, "the API is unreachable at %s (check that port 6880 is open)", context.url);
    nanosleep(&(struct timespec){.tv_nsec = 200000000}, NULL);
  }
  context_free(&context);
  return rc < 0 ? err_context(err, "%s", first->target) : 0;
}

/* Looks at the context that an earlier run may have saved. node: one of the servers that is a node, or NULL. 1: the context works for that node's
 * cluster, and is in use now. 0: a new one may be saved. -1: it may hold the only token of another cluster. */
static int use_saved_context(struct ctl *ctl, const struct server *node, struct err *err) {
  struct context context = {0};
  char name[64], id[64];
  json_t *all = context_all(err);
  if (!all)
    return -1;
  name_context(ctl, name);
  const json_t *saved = json_object_get(json_object_get(all, "contexts"), name);
  bool answers = saved && node && context_load(name, &context, err) == 0 && use_context(ctl, &context, id, err) == 0;
  bool same = node && (answers ? strcmp(id, node->cluster_id) == 0 : *node->ca && strcmp(json_text(saved, "ca"), node->ca) == 0);
  int rc = answers;
  if (saved && !same)
    rc = err_set(err, ERR_CONFLICT,
                 "context %s points to a different cluster (%.150s) and may hold its only token. Nothing was changed. Choose another name with "
                 "--context NAME or, if that cluster no longer exists, run `orcactl context rm %s`",
                 name, json_text(saved, "url"), name);
  context_free(&context);
  json_decref(all);
  return rc;
}

/* ret: the first server that is a node already; NULL: none is. */
static int find_node(const struct ctl *ctl, const struct server *servers, const struct server **ret, struct err *err) {
  const struct server *node = NULL;
  for (int i = 0; i < ctl->argc; i++) {
    if (servers[i].is_node && node && strcmp(node->cluster_id, servers[i].cluster_id) != 0)
      return err_set(
          err, ERR_CONFLICT,
          "%.100s and %.100s belong to different clusters (%s and %s). Nothing was changed. Specify only new servers and nodes of a single cluster",
          node->target, servers[i].target, node->cluster_id, servers[i].cluster_id);
    if (servers[i].is_node && !node)
      node = &servers[i];
  }
  *ret = node;
  return 0;
}

/* The others get the first server's packages, or those of its repository. */
static int check_packages(const struct ctl *ctl, const struct server *servers, char from[PATH_MAX], struct err *err) {
  if (servers[0].has_orca)
    return 0;
  if (find_packages(ctl, from, err) < 0)
    return -1;
  for (int i = 0; i < ctl->argc; i++)
    if (!server_packages_fit(from, servers[i].architecture))
      return err_set(err, ERR_NOT_FOUND, "%.200s has no orca packages for %s, the architecture of %.100s: build them with `make deb ARCH=%s`", from,
                     servers[i].architecture, servers[i].target, servers[i].architecture);
  return 0;
}

static void say_plan(const struct ctl *ctl, const struct server *servers, const struct server_overlay *overlay, const char *overlap) {
  char text[400];
  for (int i = 0; i < ctl->argc; i++) {
    const struct server_network *network = &servers[i].network;
    snprintf(text, sizeof text, "advertising %s to other nodes%s", network->address, network_is_behind_nat(network) ? ", through NAT" : "");
    say(ctl, servers[i].target, text);
  }
  if (overlay->wireguard)
    say(ctl, "", "traffic between nodes is encrypted with WireGuard ([overlay] encrypt), on UDP port 6886");
  snprintf(text, sizeof text, "using %s as the container subnet ([overlay] subnet) because %.200s", overlay->subnet, overlap);
  if (*overlap)
    say(ctl, "", text);
}

static int found_cluster(struct ctl *ctl, struct server *servers, struct err *err) {
  const struct server *first = &servers[0];
  struct server_overlay overlay;
  char from[PATH_MAX] = "", overlap[200];
  size_t count = (size_t)ctl->argc;
  if (check_packages(ctl, servers, from, err) < 0 || cluster_plan_addresses(servers, count, ctl_value(ctl, "network"), err) < 0 ||
      cluster_plan_overlay(servers, count, infra_dir(ctl), &overlay, overlap, err) < 0 || cluster_plan_check_ports(servers, count, err) < 0)
    return err_context(err, "nothing was changed");
  say_plan(ctl, servers, &overlay, overlap);
  if (!first->has_orca) {
    say(ctl, first->target, "installing orca");
    if (server_install(first, from, err) < 0)
      return err_context(err, "%s", first->target);
  }
  say(ctl, first->target, "initializing the first master");
  return log_in(ctl, first, &overlay, err);
}

/* An empty server is known by its addresses. */
static bool is_record_of(const json_t *node, const struct server *server) {
  const char *address = json_text(node, "address");
  if (server->is_node)
    return strcmp(json_text(node, "name"), server->name) == 0;
  return strcmp(address, server->network.reached) == 0 ||
         (machine_network_has(&server->network.machine, address) && strcmp(json_text(node, "state"), "ready") != 0);
}

/* Whether the server and the cluster agree that it is a node, or that it is none. */
static int check_membership(const struct server *server, const json_t *nodes, struct err *err) {
  const json_t *record = NULL;
  json_each(one, nodes) {
    if (is_record_of(one, server))
      record = one;
  }
  bool master = strcmp(json_text(record, "role"), "master") == 0;
  if (record && !server->is_node)
    return err_set(err, ERR_CONFLICT,
                   "%.100s has no orca data but is still registered as %s %s; it may have been reinstalled. Nothing was changed. To add it again, "
                   "run `orcactl %s rm %s`, then `orcactl node add %s%.100s`",
                   server->target, master ? "master" : "node", json_text(record, "name"), master ? "master" : "node", json_text(record, "name"),
                   master ? "--master " : "", server->target);
  if (!record && server->is_node)
    return err_set(err, ERR_CONFLICT,
                   "%.100s has leftover files from node %s, which is not in the cluster. Nothing was changed. To add the server again, first run "
                   "this command on it: apt-get purge orca-master orca-worker orca-common",
                   server->target, server->name);
  return 0;
}

/* A cluster is founded only if none of the servers is a node. On success ctl has its context. */
static int open_cluster(struct ctl *ctl, struct server *servers, const struct server *node, struct err *err) {
  json_t *reply;
  int connected = use_saved_context(ctl, node, err);
  if (connected < 0)
    return -1;
  if (!node)
    return found_cluster(ctl, servers, err);
  if (!connected && node != &servers[0])
    return err_set(err, ERR_CONFLICT,
                   "%.80s already belongs to a cluster that no saved context can reach, so no new cluster was created on %.80s. Nothing was changed. "
                   "Log in to a master with `orcactl login`. If the empty server was a master, run `orcactl master rm NAME`, then `orcactl node add "
                   "--master %.80s`. See docs/cluster/recovery.md",
                   node->target, servers[0].target, servers[0].target);
  if ((!connected && log_in(ctl, node, &(struct server_overlay){0}, err) < 0) || api_call(ctl, "GET", "/api/v1/nodes", NULL, &reply, err) < 0)
    return -1;
  int rc = 0;
  for (int i = 0; i < ctl->argc && rc == 0; i++)
    rc = check_membership(&servers[i], json_object_get(reply, "nodes"), err);
  json_decref(reply);
  return rc;
}

/* A server that joins an existing cluster has no address yet, and chooses one by the way to the master. */
static int add_server(struct ctl *ctl, const struct server *server, bool master) {
  const struct server_network *network = &server->network;
  bool planned = *network->address;
  const struct joining_machine machine = {.target = server->target,
                                          .master = master,
                                          .address = planned ? network->address : NULL,
                                          .network = planned ? NULL : ctl_value(ctl, "network"),
                                          .behind_nat = planned && network_is_behind_nat(network),
                                          .public_address = planned && master ? network_public_address(network) : NULL};
  if (server->is_node) {
    say(ctl, server->target, "already in the cluster");
    return CTL_OK;
  }
  say(ctl, server->target, master ? "joining as a master" : "joining");
  int rc = token_join_machine(ctl, &machine);
  if (rc != CTL_OK)
    view_say(stderr, "orcactl: %s failed to join. Fix the error, then run the same command again", server->target);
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

/* Appends [api] and [overlay] as the cluster has them. */
static int print_network(struct ctl *ctl, struct buf *to, struct err *err) {
  json_t *place, *needs = NULL;
  struct server_overlay overlay = {0};
  if (api_call(ctl, "GET", "/api/v1/cluster/join", NULL, &place, err) < 0)
    return -1;
  char *addresses = json_dumps(json_object_get(place, "listen"), 0); /* an array of strings is the same in TOML */
  if (addresses)
    buf_printf(to, "\n[api]\nlisten = %s\ntls = true\n", addresses);
  free(addresses);
  json_decref(place);
  if (api_call(ctl, "GET", "/api/v1/cluster/join-requirements", NULL, &needs, err) < 0)
    return err->code == ERR_NOT_FOUND ? 0 : -1; /* of an earlier release; a section that is left out stays as it is */
  if (strcmp(json_text(needs, "subnet"), OVERLAY_SUBNET) != 0)
    snprintf(overlay.subnet, sizeof overlay.subnet, "%.19s", json_text(needs, "subnet"));
  overlay.wireguard = json_flag(needs, "wireguard");
  server_overlay_print(&overlay, to);
  json_decref(needs);
  return 0;
}

/* Without certificates the cluster gets no domain, so that its login is not published over plain HTTP. */
static void print_cluster(const struct ctl *ctl, struct buf *to) {
  const char *domain = ctl_value(ctl, "domain"), *directory = ctl_value(ctl, "acme-directory");
  buf_printf(to, "[cluster]\nname = \"production\"\n");
  if (ctl_flag(ctl, "no-acme"))
    return;

  buf_printf(to, "domain = \"%s\"                 # API and web UI: https://orca.%s/\n", domain, domain);
  buf_printf(to, "\n[acme]\nemail = \"%s\"\n", ctl_value(ctl, "email"));
  if (directory)
    buf_printf(to, "directory = \"%s\"\n", directory);
}

static int write_infra(struct ctl *ctl, const char *dir, struct err *err) {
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
           "replicas = 2\n"
           "preview.copy_secrets = false # previews of this project get no production secrets\n",
           domain);
  if (write_file(dir, "services/hello/service.toml", text, err) < 0)
    return -1;
  struct buf settings = BUF_INIT(65536);
  print_cluster(ctl, &settings);
  int rc = print_network(ctl, &settings, err);
  if (rc == 0) /* last: with it, nothing is written again */
    rc = write_file(dir, "cluster.toml", buf_str(&settings), err);
  buf_free(&settings);
  return rc;
}

static int deploy(const struct ctl *ctl, const char *dir, struct err *err) {
  const char *const argv[] = {run_program_self(), "-C", dir, "--context", ctl->context.name, "deploy", NULL};
  if (run_program(argv, err) == 0)
    return 0;
  return err->sys_errno
             ? -1
             : err_set(err, err->code, "the cluster is running, but deploying %.200s failed. Fix the error above, then run `orcactl deploy`", dir);
}

/* Waits for the certificates of all services, and says what it waits for. Fails at once for a name for which none is ordered. */
static int wait_for_certificates(struct ctl *ctl, struct err *err) {
  char said[600] = "";
  for (int seconds = 0;; seconds++) {
    json_t *reply;
    char name[256] = "", why[300] = "";
    bool ordered = true;
    if (api_call(ctl, "GET", "/api/v1/certificates", NULL, &reply, err) < 0)
      return -1;
    json_each(one, json_object_get(reply, "certificates")) {
      bool none = strcmp(json_text(one, "state"), "none") == 0;
      if (!*json_text(one, "service") || strcmp(json_text(one, "state"), "valid") == 0 || (*name && !none))
        continue;
      snprintf(name, sizeof name, "%s", json_text(one, "name"));
      text_format_elided(why, sizeof why, "%s", json_text(one, "error"));
      ordered = !none;
    }
    if (!*name)
      json_each(one, json_object_get(reply, "certificates")) if (*json_text(one, "service")) {
        char url[300];
        snprintf(url, sizeof url, "https://%s/", json_text(one, "name"));
        say(ctl, "TLS certificate is ready", url);
      }
    json_decref(reply);
    if (!*name)
      return 0;
    if (!ordered)
      return err_set(err, ERR_CONFLICT, "the cluster is running, but no certificate was ordered for %s: %s. Fix this, then run `orcactl deploy`",
                     name, why);
    char news[sizeof said];
    text_format_elided(news, sizeof news, "waiting for a certificate for %s%s%s", name, *why ? ": " : "", why);
    if (strcmp(news, said) != 0)
      say(ctl, "", news);
    memcpy(said, news, sizeof said);
    if (seconds == CERTIFICATE_SECONDS)
      return err_set(err, ERR_TIMEOUT, "%s has no certificate yet%s%s. The order is retried automatically; run `orcactl cert explain %s` for details",
                     name, *why ? ": " : "", why, name);
    nanosleep(&(struct timespec){.tv_sec = 1}, NULL);
  }
}

/* ---- */

static int check_name(const struct server *servers, int index, struct err *err) {
  const struct server *server = &servers[index];
  for (int i = 0; i < index; i++)
    if (strcmp(servers[i].name, server->name) == 0 && !(servers[i].is_node && server->is_node))
      return err_set(err, ERR_CONFLICT, "the node name %s is also used by %.100s: change one hostname with `hostnamectl set-hostname NAME`",
                     server->name, servers[i].target);
  return 0;
}

/* Files that are there are deployed at the end. */
static int check_infra(struct ctl *ctl) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/cluster.toml", infra_dir(ctl));
  return access(path, F_OK) == 0 ? infra_check(ctl, infra_dir(ctl)) : CTL_OK;
}

/* All of them, before anything is changed on one. */
static int check_servers(struct ctl *ctl, struct server *servers) {
  int failed = 0;
  for (int i = 0; i < ctl->argc; i++) {
    struct err err;
    servers[i].target = ctl->argv[i];
    if (server_check(&servers[i], cluster_plan_is_master((size_t)i, (size_t)ctl->argc), &err) < 0 || check_name(servers, i, &err) < 0) {
      err_context(&err, "%s", ctl->argv[i]);
      failed = ctl_fail(ctl, &err);
    }
  }
  return failed;
}

/* The cluster is set up also without a link. */
static void say_link(struct ctl *ctl) {
  struct err err;
  json_t *link = web_link(ctl, &err);
  if (link) {
    say(ctl, "", "Log in to the web UI with this one-time link (run `orcactl web` for a new one):");
    say(ctl, "", json_text(link, "url"));
  } else {
    say(ctl, "Failed to create a web UI login link", err.msg);
  }
  json_decref(link);
}

static int set_up(struct ctl *ctl, struct server *servers) {
  struct err err;
  const struct server *node = NULL;
  int code = check_infra(ctl);
  if (code == CTL_OK)
    code = check_servers(ctl, servers);
  if (code != CTL_OK)
    return code;
  if (find_node(ctl, servers, &node, &err) < 0 || open_cluster(ctl, servers, node, &err) < 0)
    return ctl_fail(ctl, &err);

  owner_account_create(ctl);
  for (int i = node && node != servers ? 0 : 1; i < ctl->argc && code == CTL_OK; i++)
    code = add_server(ctl, &servers[i], ctl->argc > 2 && cluster_plan_is_master((size_t)i, (size_t)ctl->argc));
  if (code != CTL_OK)
    return code;
  if (write_infra(ctl, infra_dir(ctl), &err) < 0 || deploy(ctl, infra_dir(ctl), &err) < 0)
    return ctl_fail(ctl, &err);
  if (!ctl_flag(ctl, "no-acme") && wait_for_certificates(ctl, &err) < 0)
    return ctl_fail(ctl, &err);

  if (ctl->output != CTL_JSON) {
    view_say(stdout, "The cluster is ready. To change it, edit the files in %s/ and run `orcactl deploy` there.", infra_dir(ctl));
    owner_account_print_invitation(ctl);
    say_link(ctl);
  }
  ctl_print_done(ctl, "context", json_string(ctl->context.name));
  return CTL_OK;
}

int cmd_setup(struct ctl *ctl) {
  const char *user = ctl_value(ctl, "user");
  if (user && ctl_flag(ctl, "local"))
    return ctl_usage(ctl, "--user cannot be combined with --local: run `orcactl user invite NAME --role admin` afterward");
  if (user && !spec_name_valid(user))
    return ctl_usage(ctl, "--user must consist of lowercase letters, digits and hyphens");

  if (ctl_flag(ctl, "local"))
    return local_setup_run(ctl);

  int code = check_arguments(ctl);
  if (code != CTL_OK)
    return code;
  struct server *servers = xcalloc((size_t)ctl->argc, sizeof *servers);
  code = set_up(ctl, servers);
  free(servers);
  return code;
}
