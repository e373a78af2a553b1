#include "orcactl/commands/access/token_join.h"

#include <arpa/inet.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/cidr.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/socket_address.h"
#include "orcactl/connect/ca_pin.h"
#include "orcactl/core/api.h"
#include "orcactl/setup/join_word.h"
#include "orcactl/setup/run_program.h"
#include "orcactl/setup/server.h"

#define EXPIRES "24h"
#define SYSTEM_CONFIG "/etc/orca/"
#define OPTIONS_MAX 200
#define INSTALL_MAX (JOIN_WORD_MAX + OPTIONS_MAX + 512)

/* Adds the master's address to [api] listen. */
static int open_api(struct ctl *ctl, const json_t *place, struct err *err) {
  char listen[300];
  const char *address = json_text(place, "address");
  struct in6_addr any;
  if (inet_pton(AF_INET, address, &any) != 1 && inet_pton(AF_INET6, address, &any) != 1)
    return err_set(err, ERR_INVALID, "the master's response contains no address");
  json_t *all = json_deep_copy(json_object_get(place, "listen"));
  snprintf(listen, sizeof listen, strchr(address, ':') ? "[%s]:%lld" : "%s:%lld", address, json_int(place, "port"));
  json_array_append_new(all, json_string(listen));
  json_t *body = json_pack("{s:[],s:{s:{s:o,s:b}}}", "services", "cluster", "api", "listen", all, "tls", 1);
  int rc = api_call(ctl, "POST", "/api/v1/deploy", body, NULL, err);
  json_decref(body);
  if (rc == 0)
    fprintf(stderr, "The API now listens on %s. If your cluster.toml has an [api] section, add: listen = [\"%s\"], tls = true\n", listen, listen);
  return rc;
}

/* Whether the master was made for its machine alone. Clusters with their files in another folder have all their nodes on one machine. */
static bool is_unreachable(const struct ctl *ctl, const json_t *place) {
  return json_flag(place, "local") && strcmp(json_text(place, "address"), "127.0.0.1") == 0 &&
         strncmp(ctl->context.node, SYSTEM_CONFIG, strlen(SYSTEM_CONFIG)) == 0;
}

/* ERR_DENIED with an empty message: the user declined. */
static int make_reachable(struct ctl *ctl, const json_t *place, int *code, struct err *err) {
  char question[400];
  *code = CTL_OK;
  if (is_unreachable(ctl, place))
    return err_set(err, ERR_CONFLICT,
                   "other servers cannot reach this master because its address is 127.0.0.1. Choose an address from `ip address`, then run: sudo "
                   "orcactl node address IP");
  if (json_flag(place, "open"))
    return 0;
  snprintf(question, sizeof question, "Other servers cannot reach the API yet. Expose it on %.100s:%lld, with TLS and token authentication?",
           json_text(place, "address"), json_int(place, "port"));
  *code = ctl_confirm(ctl, question);
  return *code == CTL_OK ? open_api(ctl, place, err) : 0;
}

static json_t *token_body(const struct ctl *ctl, bool master, struct err *err) {
  char id[9], name[32];
  const char *uses = ctl_value(ctl, "uses"), *expires = ctl_value(ctl, "expires"), *wanted = ctl_value(ctl, "name");
  long count = uses ? strtol(uses, NULL, 10) : 1;
  if (crypto_random_id(id, sizeof id - 1, err) < 0)
    return NULL;
  snprintf(name, sizeof name, "join-%s", id);
  json_t *body = json_pack("{s:s,s:s,s:I,s:s,s:b}", "name", wanted ? wanted : name, "role", "node", "uses", (json_int_t)count, "expires",
                           expires ? expires : EXPIRES, "masters", master);
  if (!body)
    err_set(err, ERR_INVALID, "--name and --expires must be valid UTF-8");
  return body;
}

/* Where this machine reaches the master that has answered: the address that nodes use may be a private one, or one that a router translates. */
static void find_master(const struct ctl *ctl, const json_t *place, const struct join_word *word, char host[254], uint16_t *port) {
  const struct context *c = &ctl->context;
  bool plain = strncmp(c->url, "http://", 7) == 0;
  *port = word->port;
  if ((!plain && *c->ca && ca_pin_split_url(c->url, host, port)) || (plain && *c->node && socket_address_facing(word->host, host)))
    return;
  snprintf(host, 254, "%s", *json_text(place, "public_address") ? json_text(place, "public_address") : word->host);
}

/* The key of the API's server. The proxy opens an address a moment after it was added to [api] listen. */
static int server_key(const struct ctl *ctl, const json_t *place, const struct join_word *word, char ret[64], struct err *err) {
  char host[254];
  uint16_t port;
  find_master(ctl, place, word, host, &port);
  for (int tries = 0; ca_pin_server_key(host, port, word->ca_sha256, ret, err) < 0; tries++) {
    if (tries == 50)
      return -1;
    nanosleep(&(struct timespec){.tv_nsec = 100000000}, NULL);
  }
  return 0;
}

/* The command for a machine without orca. "": this master has no packages to give, or runs on a loopback address. */
static void install_command(const struct ctl *ctl, const json_t *place, const struct join_word *word, const char *line, const char *as_root,
                            const char *options, char out[INSTALL_MAX]) {
  char pin[64], *colon = strchr(word->host, ':');
  struct err err;
  out[0] = 0;
  if (!*word->ca_sha256 || !json_flag(place, "packages"))
    return;
  if (server_key(ctl, place, word, pin, &err) < 0) {
    fprintf(stderr, "Warning: the API is not reachable at that address yet: %s\n", err.msg);
    return;
  }
  snprintf(out, INSTALL_MAX, "curl -fsSk --connect-timeout 10 --pinnedpubkey '%s' https://%s%s%s:%u/api/v1/cluster/install | %ssh -s %s%s", pin,
           colon ? "[" : "", word->host, colon ? "]" : "", word->port, as_root, line, options);
}

/* Runs the command on another machine: it goes to a shell there by stdin, since arguments can be read by other users. */
static int install_over_ssh(const char *target, const char *install, struct err *err) {
  const char *const argv[] = {"ssh", "--", target, "sh", NULL};
  if (!*install)
    return err_set(err, ERR_UNSUPPORTED,
                   "this master cannot install orca on other servers because it has no packages or only a loopback address. Run `orcactl token "
                   "create --join` for manual instructions");

  /* If curl fails, the shell at the end of the pipe gets an empty script and would succeed. */
  char checked[INSTALL_MAX + 32];
  const char *shell = strchr(install, '|');
  snprintf(checked, sizeof checked, "{ %.*s|| echo exit 1; } %s", (int)(shell - install), install, shell);
  int rc = run_program_with_input(argv, checked, err);
  crypto_wipe(checked, sizeof checked);
  return rc;
}

/* The options of `orcactl join`, each after a space. Addresses and ranges have been checked: they go to a shell. */
static int join_options(const struct joining_machine *machine, const json_t *place, char out[OPTIONS_MAX], struct err *err) {
  char host[254], reached[INET6_ADDRSTRLEN];
  bool is_public = machine->network && strcmp(machine->network, "public") == 0;
  bool follows = machine->master && !machine->public_address && *json_text(place, "public_address");
  bool located = machine->target && (is_public || follows) && server_locate(machine->target, host, reached);
  if (is_public && !located)
    return err_set(err, ERR_INVALID, "--network public: %s has no address that other servers can reach; specify one with --address IP",
                   machine->target);
  const char *address = is_public ? reached : machine->address, *network = is_public ? NULL : machine->network;
  const char *public_address = follows && located ? reached : machine->public_address;
  snprintf(out, OPTIONS_MAX, "%s%s%.45s%s%.50s%s%s%.45s", machine->master ? " --master" : "", address ? " --address " : "", address ? address : "",
           network ? " --network " : "", network ? network : "", is_public || machine->behind_nat ? " --behind-nat" : "",
           public_address ? " --public-address " : "", public_address ? public_address : "");
  return 0;
}

static int use_token(struct ctl *ctl, const json_t *place, const json_t *reply, const char *ssh_target, const char *options, struct err *err) {
  struct join_word word = {.port = (uint16_t)json_int(place, "port")};
  char line[JOIN_WORD_MAX], install[INSTALL_MAX];
  snprintf(word.token, sizeof word.token, "%s", json_text(reply, "value"));
  snprintf(word.host, sizeof word.host, "%s", json_text(place, "address"));
  if (!json_flag(place, "local"))
    snprintf(word.ca_sha256, sizeof word.ca_sha256, "%s", json_text(place, "ca_sha256"));
  join_word_print(&word, line);
  if (join_word_parse(line, &word, err) < 0)
    return err_context(err, "invalid response from the master");
  bool root = ssh_target && strncmp(ssh_target, "root@", 5) == 0;
  int rc = 0;
  install_command(ctl, place, &word, line, root ? "" : ssh_target ? "sudo -n " : "sudo ", options, install);
  if (ssh_target) {
    rc = install_over_ssh(ssh_target, install, err);
  } else if (ctl->output == CTL_JSON) {
    json_t *out = json_pack("{s:s,s:s,s:O}", "join", line, "install", install, "token", json_object_get(reply, "token"));
    ctl_print_json(ctl, out);
    json_decref(out);
  } else {
    fprintf(stderr, *install ? "Run this command on the new server to install orca and join the cluster. It is shown only once:\n"
                             : "Install the orca packages on the new server, then run this command there. It is shown only once:\n");
    fflush(stderr);
    if (*install)
      puts(install);
    else
      printf("sudo orcactl join %s%s\n", line, options);
  }
  crypto_wipe(&word, sizeof word);
  crypto_wipe(line, sizeof line);
  crypto_wipe(install, sizeof install);
  return rc;
}

int token_join_machine(struct ctl *ctl, const struct joining_machine *machine) {
  struct err err;
  char options[OPTIONS_MAX];
  json_t *place = NULL, *reply = NULL, *body = NULL;
  int code = CTL_OK, rc = 0;
  rc = api_call(ctl, "GET", "/api/v1/cluster/join", NULL, &place, &err);
  if (rc == 0)
    rc = join_options(machine, place, options, &err);
  if (rc == 0)
    rc = make_reachable(ctl, place, &code, &err);
  if (rc == 0 && code == CTL_OK) {
    body = token_body(ctl, machine->master, &err);
    rc = body ? api_call(ctl, "POST", "/api/v1/tokens", body, &reply, &err) : -1;
  }
  if (rc == 0 && code == CTL_OK)
    rc = use_token(ctl, place, reply, machine->target, options, &err);
  json_decref(body);
  json_decref(place);
  json_decref(reply);
  return rc < 0 ? ctl_fail(ctl, &err) : code;
}

int token_create_join(struct ctl *ctl) {
  if (ctl_value(ctl, "role") || ctl_value(ctl, "project"))
    return ctl_usage(ctl, "--join cannot be combined with --role or --project");
  return token_join_machine(ctl, &(struct joining_machine){.master = ctl_flag(ctl, "master")});
}

bool token_join_is_target(const char *text) {
  return *text && *text != '-' && strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789@.:_-[]%") == strlen(text);
}

int token_join_check_network(struct ctl *ctl) {
  const char *network = ctl_value(ctl, "network");
  struct cidr range;
  if (!network || strcmp(network, "public") == 0 || (cidr_parse(network, &range) && !network[strspn(network, "0123456789abcdefABCDEF.:/")]))
    return CTL_OK;
  return ctl_usage(ctl, "--network %s: expected a range such as 10.0.0.0/16, or `public`", network);
}

int cmd_node_add(struct ctl *ctl) {
  const struct joining_machine machine = {.target = ctl->argv[0],
                                          .master = ctl_flag(ctl, "master"),
                                          .address = ctl_value(ctl, "address"),
                                          .network = ctl_value(ctl, "network"),
                                          .behind_nat = ctl_flag(ctl, "behind-nat")};
  if (!token_join_is_target(machine.target))
    return ctl_usage(ctl, "%s: expected an SSH destination, USER@HOST", machine.target);
  if (machine.address && (machine.network || !socket_address_is_for_others(machine.address)))
    return ctl_usage(ctl, "--address %s: must be an IP address that other servers can reach, and cannot be combined with --network", machine.address);
  int code = token_join_check_network(ctl);
  return code == CTL_OK ? token_join_machine(ctl, &machine) : code;
}
