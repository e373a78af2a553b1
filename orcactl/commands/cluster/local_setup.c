#include "orcactl/commands/cluster/local_setup.h"

#include <curl/curl.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/curl_setup.h"
#include "common/file.h"
#include "common/json.h"
#include "common/socket_address.h"
#include "orcactl/commands/access/token_join.h"
#include "orcactl/core/api.h"
#include "orcactl/setup/cluster_plan.h"
#include "orcactl/setup/init.h"
#include "orcactl/setup/run_program.h"

#define NODE_TOML "/etc/orca/node.toml"
#define CA_FILE "/etc/orca/keys/ca.pem"
#define STORE_PROGRAM "/usr/libexec/orca/orca-store"
#define WAIT_SECONDS 60
#define URL_MAX 300

static int check_arguments(struct ctl *ctl) {
  const char *public_address = ctl_value(ctl, "public-address");
  if (ctl->argc || ctl_value(ctl, "domain") || ctl_value(ctl, "email") || ctl_value(ctl, "acme-directory") || ctl_flag(ctl, "no-acme") ||
      ctl_value(ctl, "packages") || ctl->context_name)
    return ctl_usage(ctl, "--local can only be combined with --public-address and --network");
  if (public_address && !socket_address_is_for_others(public_address))
    return ctl_usage(ctl, "--public-address %s: expected an IP address that other machines can reach", public_address);
  return token_join_check_network(ctl);
}

/* The commands that follow must reach this server's cluster, whichever cluster the caller's environment selects. */
static void use_root_environment(void) {
  static const char *const variables[] = {"ORCA_URL", "ORCA_TOKEN", "ORCA_CA_HASH", "ORCA_HOME", "ORCA_DIR"};
  for (size_t i = 0; i < sizeof variables / sizeof *variables; i++)
    unsetenv(variables[i]);
  setenv("HOME", "/root", 1);
  setenv("ORCA_CONTEXT", "default", 1);
}

/* Selects the context that `orcactl init` saved for this node. Returns 1, 0 if there is none, or -1. */
static int use_node_context(struct ctl *ctl, struct err *err) {
  json_t *all = context_all(err), *saved;
  const char *name;
  if (!all)
    return -1;

  int rc = 0;
  json_object_foreach(json_object_get(all, "contexts"), name, saved) {
    if (rc == 0 && strcmp(json_text(saved, "node"), NODE_TOML) == 0)
      rc = context_load(name, &ctl->context, err) < 0 ? -1 : 1;
  }
  json_decref(all);
  ctl->has_context = rc > 0;
  return rc;
}

/* ---- the firewall ---- */

static bool prints(const char *const *argv, const char *prefix) {
  struct buf output = BUF_INIT(65536);
  struct err err;
  bool found = run_program_quietly(argv, "", &output, &err) == 0 && strncmp(buf_str(&output), prefix, strlen(prefix)) == 0;
  buf_free(&output);
  return found;
}

static bool ufw_is_active(void) {
  return prints((const char *const[]){"env", "LC_ALL=C", "/usr/sbin/ufw", "status", NULL}, "Status: active");
}

/* Opens the API's port only to the address from which the user already has root access. */
static bool admit_ssh_client(const struct server *server) {
  const char *const argv[] = {"/usr/sbin/ufw", "allow", "from", server->ssh_client, "to", "any", "port", "6880", "proto", "tcp", NULL};
  return socket_address_is_for_others(server->ssh_client) && ufw_is_active() && prints(argv, "");
}

static void explain_firewall(struct ctl *ctl, const struct server *server, bool admitted) {
  const char *client = *server->ssh_client ? server->ssh_client : "YOUR_IP";
  bool has_ufw = admitted || ufw_is_active();
  if (admitted)
    ctl_say(ctl, "Added a ufw rule that opens TCP port 6880 to your address, %s. Your services also need: ufw allow 80,443/tcp\n", client);
  else if (has_ufw)
    ctl_say(ctl, "ufw is active. If it blocks the link, run: ufw allow from %s to any port 6880 proto tcp\n", client);
  else if (prints((const char *const[]){"firewall-cmd", "--state", NULL}, "running"))
    ctl_say(ctl, "firewalld is active. If it blocks the link, run: firewall-cmd --permanent --add-port=6880/tcp && firewall-cmd --reload\n");
  ctl_say(ctl, "If your provider has a firewall, open TCP port 6880 to your computer, and ports 80 and 443 to everyone.\n");

  ctl_say(ctl, "Before you add servers, open TCP ports 6880, 6881 and 6883 and UDP ports 6884 to 6886 between them%s\n", has_ufw ? ":" : ".");
  if (has_ufw)
    ctl_say(ctl, "  ufw allow from SERVER_IP to any port 6880,6881,6883 proto tcp\n  ufw allow from SERVER_IP to any port 6884:6886 proto udp\n");
}

/* ---- the cluster ---- */

static int plan(struct ctl *ctl, struct server *server, struct buf *settings, struct err *err) {
  struct server_overlay overlay;
  char overlap[200];
  if (cluster_plan_addresses(server, 1, ctl_value(ctl, "network"), err) < 0 || cluster_plan_overlay(server, 1, NULL, &overlay, overlap, err) < 0)
    return -1;

  ctl_say(ctl, "Creating a cluster with the node address %s.\n", server->network.address);
  if (*overlap)
    ctl_say(ctl, "Using %s as the container subnet because %s.\n", overlay.subnet, overlap);
  fflush(stdout);

  server_print_settings(server, &overlay, settings);
  if (file_mkdir_p("/etc/orca", 0755, err) < 0)
    return -1;
  return file_write(LOCAL_SETUP_PENDING, settings->data, settings->len, 0644, err);
}

/* Whether the cluster has [api] listen addresses, which a resumed setup must not replace. */
static bool is_configured(struct ctl *ctl) {
  json_t *place = NULL;
  struct err err;
  bool configured = use_node_context(ctl, &err) > 0 && api_call(ctl, "GET", "/api/v1/cluster/join", NULL, &place, &err) == 0 &&
                    json_array_size(json_object_get(place, "listen")) > 0;
  json_decref(place);
  return configured;
}

static int create_or_resume(struct ctl *ctl, struct server *server, struct err *err) {
  if (server->is_node && is_configured(ctl))
    return 0;

  struct buf settings = BUF_INIT(4096);
  int rc = server->is_node ? file_read(LOCAL_SETUP_PENDING, 0, &settings, err) : plan(ctl, server, &settings, err);
  if (rc == 0)
    rc = server_start_local(server, buf_str(&settings), err);
  buf_free(&settings);

  if (rc < 0 && access(NODE_TOML, F_OK) < 0) /* the user may now create the node in another way */
    unlink(LOCAL_SETUP_PENDING);
  return rc;
}

/* ---- the link ---- */

static void format_url(char out[URL_MAX], const char *host, long long port) {
  snprintf(out, URL_MAX, strchr(host, ':') ? "https://[%.250s]:%lld" : "https://%.250s:%lld", host, port);
}

static size_t discard(char *data, size_t one, size_t len, void *arg) {
  (void)data, (void)one, (void)arg;
  return len;
}

/* Requests the web UI's start page. connect_to: a value of CURLOPT_CONNECT_TO, or NULL. */
static int fetch_web_ui(const char *url, const char *connect_to, struct err *err) {
  char why[CURL_ERROR_SIZE];
  long status = 0;
  CURL *curl = allocated(curl_easy_init());
  struct curl_slist *redirect = connect_to ? allocated(curl_slist_append(NULL, connect_to)) : NULL;
  curl_setup(curl, url, "http,https", why);
  curl_easy_setopt(curl, CURLOPT_CAINFO, CA_FILE);
  curl_easy_setopt(curl, CURLOPT_PROXY, "");
  curl_easy_setopt(curl, CURLOPT_CONNECT_TO, redirect);
  curl_easy_setopt(curl, CURLOPT_TIMEOUT, 10L);
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, discard);

  CURLcode rc = curl_easy_perform(curl);
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
  curl_easy_cleanup(curl);
  curl_slist_free_all(redirect);

  if (rc != CURLE_OK)
    return err_set(err, ERR_UNAVAILABLE, "the web UI does not respond at %s: %s", url, why);
  return status == 200 ? 0 : err_set(err, ERR_UNAVAILABLE, "the web UI at %s responds with status %ld", url, status);
}

/* ret_place: the response of GET /cluster/join, which the caller decrefs even after an error. */
static int probe(struct ctl *ctl, const struct server *server, json_t **ret_place, struct err *err) {
  char url[URL_MAX], connect_to[80];
  if (api_call(ctl, "GET", "/api/v1/cluster/join", NULL, ret_place, err) < 0)
    return -1;
  if (!json_flag(*ret_place, "open") || json_flag(*ret_place, "local"))
    return fetch_web_ui(ctl->context.url, NULL, err);

  /* A server behind NAT often cannot connect to its own public address. */
  const char *address = json_text(*ret_place, "address");
  format_url(url, address, json_int(*ret_place, "port"));
  snprintf(connect_to, sizeof connect_to, "::%s:", server->network.local);
  return fetch_web_ui(url, machine_network_has(&server->network.machine, address) ? NULL : connect_to, err);
}

/* Returns the response of GET /cluster/join, which the caller decrefs. NULL: err. */
static json_t *wait_for_web_ui(struct ctl *ctl, const struct server *server, struct err *err) {
  for (time_t end = time(NULL) + WAIT_SECONDS;; nanosleep(&(struct timespec){.tv_nsec = 200000000}, NULL)) {
    json_t *place = NULL;
    if (probe(ctl, server, &place, err) == 0)
      return place;

    json_decref(place);
    if (time(NULL) >= end || err->code == ERR_UNAUTHENTICATED || err->code == ERR_DENIED)
      return NULL;
  }
}

static const char *link_host(const struct ctl *ctl, const json_t *place) {
  if (ctl_value(ctl, "public-address"))
    return ctl_value(ctl, "public-address");
  return json_text(place, *json_text(place, "public_address") ? "public_address" : "address");
}

static void explain_direct_link(struct ctl *ctl, const struct server *server, const json_t *place, bool admitted) {
  const char *host = link_host(ctl, place);
  ctl_say(ctl, "Your browser will warn about the certificate, because the cluster's own CA has issued it.\n");
  if (address_is_private(host) && !ctl_value(ctl, "public-address"))
    ctl_say(ctl, "%s is a private address. If you reach this server at another IP address, as on most clouds, use that one in the link.\n", host);
  explain_firewall(ctl, server, admitted);
  ctl_say(ctl, "CA hash, for `orcactl login --ca-hash`: sha256:%s\n", json_text(place, "ca_sha256"));
}

static int print_link(struct ctl *ctl, const struct server *server, const json_t *place, bool admitted, struct err *err) {
  json_t *reply;
  if (api_call(ctl, "POST", "/api/v1/session/link", NULL, &reply, err) < 0)
    return -1;

  char base[URL_MAX];
  const char *domain_url = json_text(reply, "url");
  bool is_direct = !*domain_url && json_flag(place, "open") && !json_flag(place, "local");
  if (is_direct)
    format_url(base, link_host(ctl, place), json_int(place, "port"));
  else
    snprintf(base, sizeof base, "%s", *domain_url ? domain_url : ctl->context.url);

  char *link = xasprintf("%s/#login=%s", base, json_text(reply, "code"));
  ctl_say(ctl, "\norca is running. Log in to the web UI with this link, which works once and expires in 10 minutes:\n\n  %s\n\n", link);
  if (is_direct)
    explain_direct_link(ctl, server, place, admitted);
  else if (!*domain_url)
    ctl_say(ctl, "The API accepts only local connections. First run this on your computer: ssh -L %s:127.0.0.1:%s USER@SERVER\n",
            strrchr(base, ':') + 1, strrchr(base, ':') + 1);
  ctl_say(ctl, "For a new link, run: sudo orcactl setup --local\n");
  ctl_print_done(ctl, "url", json_string(link));

  free(link);
  json_decref(reply);
  return 0;
}

/* ---- */

static int report(struct ctl *ctl, const struct server *server, bool admitted, struct err *err) {
  int found = use_node_context(ctl, err);
  if (found < 0)
    return -1;
  if (!found) {
    ctl_say(ctl, "This node has no saved admin token. For a login link, run `orcactl web` on the first master or wherever you are logged in.\n");
    ctl_print_done(ctl, "url", json_null());
    return 0;
  }

  if (!prints((const char *const[]){"systemctl", "is-active", "orca-master.target", NULL}, "active"))
    return err_set(err, ERR_CONFLICT, "orca is stopped on this server: start it with `systemctl enable --now orca-master.target`, then retry");

  json_t *place = wait_for_web_ui(ctl, server, err);
  if (!place)
    return err_context(err, "no login link was created (see `journalctl -u 'orca-*'`)");

  int rc = print_link(ctl, server, place, admitted, err);
  json_decref(place);
  return rc;
}

static int set_up(struct ctl *ctl, struct server *server, struct err *err) {
  if (geteuid() != 0)
    return err_set(err, ERR_DENIED, "setting up this server requires root: use sudo");
  if (access(NODE_TOML, F_OK) < 0 && access(STORE_PROGRAM, F_OK) < 0)
    return err_set(err, ERR_NOT_FOUND, "the package orca-master is not installed: install it, then retry");

  use_root_environment();
  if (server_check(server, true, err) < 0)
    return -1;
  if (ctl_value(ctl, "public-address"))
    snprintf(server->network.reached, sizeof server->network.reached, "%s", ctl_value(ctl, "public-address"));

  if (server->is_node && access(LOCAL_SETUP_PENDING, F_OK) < 0) {
    ctl_say(ctl, "This server is already set up as node %s, and keeps its version. To upgrade the cluster, run `orcactl update`.\n", server->name);
    if (access(LOCAL_SETUP_DONE, F_OK) < 0)
      ctl_say(ctl, "If the node was removed from its cluster, run `orcactl token create --join` on a master, and the printed command here.\n");
    fflush(stdout);
    return report(ctl, server, false, err);
  }

  if (create_or_resume(ctl, server, err) < 0)
    return -1;

  bool admitted = admit_ssh_client(server);
  if (rename(LOCAL_SETUP_PENDING, LOCAL_SETUP_DONE) < 0)
    return err_errno(err, errno, "%s", LOCAL_SETUP_PENDING);
  return report(ctl, server, admitted, err);
}

int local_setup_run(struct ctl *ctl) {
  int code = check_arguments(ctl);
  if (code != CTL_OK)
    return code;

  struct err err;
  struct server *server = xcalloc(1, sizeof *server);
  server->target = "this server";
  server->is_local = true;
  code = set_up(ctl, server, &err) < 0 ? ctl_fail(ctl, &err) : CTL_OK;
  free(server);
  return code;
}
