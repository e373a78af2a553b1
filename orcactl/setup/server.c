#include "orcactl/setup/server.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/packages/apt_script.h"
#include "common/packages/recommended.h"
#include "common/socket_address.h"
#include "orcactl/setup/node_setup.h"
#include "orcactl/setup/run_program.h"
#include "orcactl/terminal/text.h"

#define OUTPUT_MAX ((size_t)4 << 20)
#define FILES_MAX 16u

/* $1: the TCP ports that must be free. */
static const char check_script[] =
    "PATH=$PATH:/usr/sbin:/sbin\n"
    "[ \"$(id -u)\" = 0 ] || sudo -n true 2>/dev/null || { echo 'this user is not root and cannot use sudo without a password'; exit 1; }\n"
    "command -v apt-get >/dev/null || { echo 'the server does not use Debian packages: install orca manually, then use orcactl join'; exit 1; }\n"
    "[ -d /run/systemd/system ] || { echo 'the server does not run systemd'; exit 1; }\n"
    "root() { if [ \"$(id -u)\" = 0 ]; then \"$@\"; else sudo -n \"$@\"; fi; }\n"
    "ports=$1\n"
    "set -- $SSH_CONNECTION\n"
    "printf '\\n%s' \"ssh_address=$3\" \"ssh_port=$4\" \"hostname=$(uname -n)\" \"architecture=$(dpkg --print-architecture)\" ''\n"
    "device=$(ip -4 route show default | sed -n '1s/.* dev \\([^ ]*\\).*/\\1/p')\n"
    "[ -z \"$device\" ] || ip -o -4 address show dev \"$device\" | sed -n '1s/.* inet /outward=/p'\n"
    "ip -o address && cat /proc/net/route || exit\n"
    "[ ! -e /usr/libexec/orca/orca-store ] || echo has_orca=1\n"
    "if [ -e /etc/orca/node.toml ]; then\n"
    "  echo is_node=1\n"
    "  root sed -n -E 's/^ *(name|id|address) *= *[^a-z0-9]([a-z0-9.:-]+).*/node_\\1=\\2/p' /etc/orca/node.toml\n"
    "  root cat /etc/orca/keys/ca.pem 2>/dev/null\n"
    "  exit 0\n"
    "fi\n"
    "faults=\n"
    "fault() { faults=\"${faults:+$faults; }$1\"; }\n"
    "if ! command -v docker >/dev/null; then :\n" /* the packages bring it */
    "elif docker --version 2>/dev/null | grep -qi podman; then fault 'its docker is Podman: apt-get remove podman-docker'\n"
    "elif ! version=$(root docker version -f '{{.Server.Version}}' 2>/dev/null </dev/null); then\n"
    "  fault 'Docker is installed but not responding: run systemctl enable --now docker'\n"
    "elif dpkg --compare-versions \"$version\" lt 20.10; then fault \"Docker $version is too old: install 20.10 or newer\"\n"
    "fi\n"
    "for port in $ports; do\n"
    "  holder=$(root ss -Hltnp \"sport = :$port\" | sed -n -e '1!d' -e 's/.*users:((\"\\([^\"]*\\)\".*/\\1/p' -e t -e 's/.*/another program/p')\n"
    "  [ -z \"$holder\" ] || fault \"TCP port $port is in use by $holder: stop that process\"\n"
    "done\n"
    "[ -z \"$faults\" ] || { echo \"$faults\"; exit 1; }\n";

/* Precedes check_script on this machine. sudo removes SSH_CONNECTION from the environment, but an ancestor process still has it. */
static const char local_hints_script[] =
    "pid=$$\n"
    "while [ -z \"$SSH_CONNECTION\" ] && [ \"${pid:-0}\" -gt 1 ]; do\n"
    "  SSH_CONNECTION=$(tr '\\0' '\\n' 2>/dev/null <\"/proc/$pid/environ\" | sed -n 's/^SSH_CONNECTION=//p')\n"
    "  pid=$(sed -n 's/^PPid:[[:space:]]*//p' \"/proc/$pid/status\")\n"
    "done\n"
    "printf '\\nssh_client=%s\\n' \"${SSH_CONNECTION%% *}\"\n"
    "sed -n -E 's/.*\"(public[-_]ipv4|publicIpAddress)\": *\"([0-9.]+)\".*/cloud_address=\\2/p' /run/cloud-init/instance-data.json 2>/dev/null\n"
    "command -v ip >/dev/null || { echo 'ip is not installed: run apt-get install iproute2'; exit 1; }\n";

/* bash is a part of every Debian system. */
static const char probe_script[] = "for place in $1; do\n"
                                   "  (said=$(LC_ALL=C timeout 5 bash -c 'exec 3<>/dev/tcp/$0' \"$place\" 2>&1 </dev/null) ||\n"
                                   "    case $said in *refused*) ;; *) echo \"closed=$place\" ;; esac) &\n"
                                   "done\n"
                                   "wait\n";

static const char repository_script[] =
    PACKAGES_APT_GET "command -v curl >/dev/null || { apt_get update -q && apt_get install -y -q curl ca-certificates; } >/dev/null || exit\n"
                     "case $1 in *://*/install*.sh) url=$1 ;; *) url=$1/install.sh ;; esac\n"
                     "script=$(curl -fsS --connect-timeout 10 \"$url\") || exit\n"
                     "printf '%s\\n' \"$script\" | sh -s orca-master\n";

static const char folder_script[] = PACKAGES_APT_GET "add_packages() { " PACKAGES_ADD_WIREGUARD_TOOLS "apt_get install -y -q \"$1\"/*.deb; }\n"
                                                     "add_packages \"$1\" >/dev/null 2>&1 || { apt_get update -q && add_packages \"$1\"; } || exit\n"
                                                     "rm -rf \"$1\"\n";

/* $1: options of `orcactl init`, $2: the name of a new admin token, if one is wanted, $3: cluster.toml. */
static const char start_script[] = PACKAGES_ADD_RECOMMENDED
    "set -eu\n"
    "export HOME=/root\n"
    "fail() {\n"
    "  free=$(df -Pm /var/lib/orca | awk 'NR == 2 { print $4 }')\n"
    "  [ \"${free:-256}\" -ge 256 ] || printf 'only %s MiB of disk space is left for /var/lib/orca: free some space, then retry. ' \"$free\"\n"
    "  printf '%s\\n' \"$1\"\n"
    "  exit 1\n"
    "}\n"
    "add_recommended \"$(echo \"$3\" | grep wireguard)\"\n"
    "[ -e /etc/orca/node.toml ] || orcactl init --use $1 >/dev/null\n"
    "[ -d /root/.orca/tokens ] || { echo 'the server has no admin token: log in on this machine (orcactl login), or see docs/cluster/recovery.md'; "
    "exit 1; }\n"
    "said=$(systemctl enable -q --now orca-master.target 2>&1) || fail \"$said\"\n"
    "tries=0\n"
    "until orcactl nodes >/dev/null 2>&1; do\n"
    "  tries=$((tries + 1))\n"
    "  [ $tries -lt 120 ] || fail \"orca failed to start: see journalctl -u 'orca-*' on $(uname -n)\"\n"
    "  sleep 0.5\n"
    "done\n"
    "dir=$(mktemp -d -p /run)\n" /* writable even if the disk is full */
    "echo \"$3\" >\"$dir/cluster.toml\"\n"
    "orcactl -C \"$dir\" deploy >\"$dir/log\" 2>&1 || fail \"$(sed -n 's/^orcactl: //p' \"$dir/log\" | grep -m 1 . || tail -n 1 \"$dir/log\")\"\n"
    "rm -rf \"$dir\"\n"
    "cat /etc/orca/keys/ca.pem\n"
    "[ -z \"$2\" ] || orcactl token create --name \"$2\" --role admin\n";

/* The last line that the server has printed: ssh's own complaint, or that of a script. */
static int fail(struct buf *output, struct err *err) {
  char *text = xstrdup(buf_str(output)), *save = NULL, last[400] = "";
  for (char *line = text ? strtok_r(text, "\r\n", &save) : NULL; line; line = strtok_r(NULL, "\r\n", &save))
    snprintf(last, sizeof last, "%s", line);
  free(text);
  return *last ? err_set(err, ERR_IO, "%s", last) : -1;
}

/* words: those that the script has as $1, $2, $3; NULL: empty. They contain no single quotes. */
static int run_script(const struct server *server, bool as_root, const char *script, const char *const words[3], struct buf *output,
                      struct err *err) {
  bool root = strncmp(server->target, "root@", 5) == 0;
  const char *const shell[] = {"sh", NULL};
  const char *const ssh[] = {"ssh", "-o", "ConnectTimeout=10", "--", server->target, root || !as_root ? "sh" : "sudo -n sh", NULL};
  struct buf text = BUF_INIT(65536);
  buf_add_str(&text, "set --");
  for (size_t i = 0; i < 3; i++)
    buf_printf(&text, " '%s'", words[i] ? words[i] : "");
  buf_printf(&text, "\n%s", script);

  const char *const *argv = server->is_local ? shell : ssh;
  int rc = buf_failed(&text) ? err_set(err, ERR_MEMORY, "out of memory") : run_program_quietly(argv, buf_str(&text), output, err);
  buf_free(&text);
  return rc < 0 ? fail(output, err) : 0;
}

/* The text behind the first `label` in the output, as far as it has these letters; "" if there is none. */
static void read_value(const char *output, const char *label, const char *letters, char *out, size_t size) {
  const char *at = strstr(output, label), *value = at ? at + strlen(label) : "";
  snprintf(out, size, "%.*s", (int)strspn(value, letters), value);
}

/* The first certificate in the output; "" if there is none, or it is too long. */
static void read_ca(const char *output, char out[SERVER_CA_MAX]) {
  static const char begin[] = "-----BEGIN CERTIFICATE-----", end[] = "-----END CERTIFICATE-----\n";
  const char *from = strstr(output, begin), *to = from ? strstr(from, end) : NULL;
  size_t len = to ? (size_t)(to - from) + sizeof end - 1 : 0;
  snprintf(out, SERVER_CA_MAX, "%.*s", len < SERVER_CA_MAX ? (int)len : 0, to ? from : "");
}

/* ---- what it has ---- */

#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyz0123456789-"
#define HOST_LETTERS NAME_LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZ.:"
#define ADDRESS_LETTERS "0123456789abcdef.:"

static bool resolve(const char *host, int family, char ret[INET6_ADDRSTRLEN]) {
  struct addrinfo want = {.ai_family = family, .ai_socktype = SOCK_STREAM}, *list;
  if (getaddrinfo(host, NULL, &want, &list) != 0)
    return false;
  bool found = getnameinfo(list->ai_addr, list->ai_addrlen, ret, INET6_ADDRSTRLEN, NULL, 0, NI_NUMERICHOST) == 0;
  freeaddrinfo(list);
  return found;
}

bool server_locate(const char *target, char ret_host[254], char ret_address[INET6_ADDRSTRLEN]) {
  const char *const argv[] = {"ssh", "-G", "--", target, NULL}, *at = strrchr(target, '@'), *given = at ? at + 1 : target;
  struct buf output = BUF_INIT(OUTPUT_MAX);
  struct err err;
  *ret_host = 0;
  if (run_program_quietly(argv, "", &output, &err) == 0)
    read_value(buf_str(&output), "\nhostname ", HOST_LETTERS, ret_host, 254);
  buf_free(&output);
  if (!*ret_host)
    read_value(given + (*given == '['), "", HOST_LETTERS, ret_host, 254);
  return (resolve(ret_host, AF_INET, ret_address) || resolve(ret_host, AF_INET6, ret_address)) && socket_address_is_for_others(ret_address);
}

static void read_network(struct server *server, const char *output) {
  struct server_network *network = &server->network;
  char outward[INET6_ADDRSTRLEN], port[6];
  machine_network_parse(&network->machine, output);
  read_value(output, "\nssh_address=", ADDRESS_LETTERS, network->local, sizeof network->local);
  read_value(output, "\nssh_port=", "0123456789", port, sizeof port);
  read_value(output, "\noutward=", ADDRESS_LETTERS, outward, sizeof outward);
  read_value(output, "\nnode_address=", ADDRESS_LETTERS, network->address, sizeof network->address);
  server->ssh_port = (uint16_t)strtoul(port, NULL, 10);
  if (!server_locate(server->target, server->host, network->reached)) {
    memcpy(network->reached, network->local, sizeof network->reached);
    snprintf(server->host, sizeof server->host, "%s", network->local);
  }
  if (strchr(network->local, ':') && *outward)
    memcpy(network->local, outward, sizeof network->local);
}

static void read_local_network(struct server *server, const char *output) {
  struct server_network *network = &server->network;
  struct network_hints hints;
  machine_network_parse(&network->machine, output);
  read_value(output, "\nnode_address=", ADDRESS_LETTERS, network->address, sizeof network->address);
  read_value(output, "\nssh_client=", ADDRESS_LETTERS, hints.ssh_client, sizeof hints.ssh_client);
  read_value(output, "\nssh_address=", ADDRESS_LETTERS, hints.ssh_server, sizeof hints.ssh_server);
  read_value(output, "\noutward=", ADDRESS_LETTERS, hints.outward, sizeof hints.outward);
  read_value(output, "\ncloud_address=", ADDRESS_LETTERS, hints.cloud, sizeof hints.cloud);

  memcpy(server->ssh_client, hints.ssh_client, sizeof server->ssh_client);
  network_guess_reached(network, &hints);
}

int server_check(struct server *server, bool master, struct err *err) {
  struct buf output = BUF_INIT(OUTPUT_MAX);
  char hostname[256];
  AUTO_FREE char *script = xasprintf("%s%s", server->is_local ? local_hints_script : "", check_script);
  if (run_script(server, false, script, (const char *const[3]){master ? "80 443 6880 6881 6882 6883" : "80 443"}, &output, err) < 0) {
    buf_free(&output);
    return -1;
  }
  const char *said = buf_str(&output);
  if (server->is_local)
    read_local_network(server, said);
  else
    read_network(server, said);
  read_value(said, "\nhostname=", HOST_LETTERS "_", hostname, sizeof hostname);
  read_value(said, "\narchitecture=", NAME_LETTERS, server->architecture, sizeof server->architecture);
  read_value(said, "\nnode_name=", NAME_LETTERS, server->name, sizeof server->name);
  read_value(said, "\nnode_id=", NAME_LETTERS, server->cluster_id, sizeof server->cluster_id);
  read_ca(said, server->ca);
  server->has_orca = strstr(said, "\nhas_orca=1");
  server->is_node = strstr(said, "\nis_node=1");
  buf_free(&output);
  if (!server->is_node)
    node_setup_name_of_host(hostname, server->name);
  else if (!*server->name || !*server->cluster_id)
    return err_set(err, ERR_INVALID, "/etc/orca/node.toml on the server does not identify the node and its cluster");
  if (server->is_local && !*server->network.local)
    return err_set(err, ERR_INVALID, "this server has no IP address that other machines can reach: for a local cluster, run `orcactl init`");
  return *server->network.local ? 0 : err_set(err, ERR_INVALID, "the SSH session did not report the server's address");
}

int server_probe(const struct server *server, const char *places, char ret_closed[256], struct err *err) {
  struct buf output = BUF_INIT(OUTPUT_MAX);
  size_t used = 0;
  *ret_closed = 0;
  int rc = run_script(server, false, probe_script, (const char *const[3]){places}, &output, err);
  for (const char *at = buf_str(&output); rc == 0 && used < 200 && (at = strstr(at, "closed=")); at++) {
    char place[52];
    read_value(at, "closed=", ADDRESS_LETTERS "/", place, sizeof place);
    used += (size_t)snprintf(ret_closed + used, 256 - used, "%s%s", used ? " " : "", place);
  }
  buf_free(&output);
  return rc;
}

/* ---- packages ---- */

static bool is_repository(const char *from) {
  return strncmp(from, "https://", 8) == 0 || strncmp(from, "http://", 7) == 0;
}

bool server_packages_fit(const char *from, const char *architecture) {
  char end[32];
  bool found = is_repository(from);
  DIR *dir = found ? NULL : opendir(from);
  snprintf(end, sizeof end, "_%.15s.deb", architecture);
  for (const struct dirent *entry; dir && !found && (entry = readdir(dir));)
    found = strncmp(entry->d_name, "orca-master_", 12) == 0 && strstr(entry->d_name, end);
  if (dir)
    closedir(dir);
  return found;
}

static int copy_packages(const struct server *server, const char *folder, const char *to, struct err *err) {
  const char *argv[FILES_MAX + 5] = {"scp", "-q", "--"};
  char paths[FILES_MAX][PATH_MAX], there[400];
  size_t count = 0;
  DIR *dir = opendir(folder);
  if (!dir)
    return err_errno(err, errno, "%s", folder);
  for (const struct dirent *entry; count < FILES_MAX && (entry = readdir(dir));) {
    size_t len = strlen(entry->d_name);
    if (len < 5 || strcmp(entry->d_name + len - 4, ".deb") != 0 || strncmp(entry->d_name, "orca", 4) != 0)
      continue;
    snprintf(paths[count], PATH_MAX, "%s/%s", folder, entry->d_name);
    argv[3 + count] = paths[count];
    count++;
  }
  closedir(dir);
  if (!count)
    return err_set(err, ERR_NOT_FOUND, "%s contains no orca packages: build them with `make deb`", folder);
  snprintf(there, sizeof there, "%s:%s/", server->target, to);
  argv[3 + count] = there;
  struct buf output = BUF_INIT(OUTPUT_MAX);
  int rc = run_program_quietly(argv, "", &output, err) < 0 ? fail(&output, err) : 0;
  buf_free(&output);
  return rc;
}

static int install_folder(const struct server *server, const char *folder, struct err *err) {
  struct buf output = BUF_INIT(OUTPUT_MAX);
  const char *const none[3] = {0};
  char to[64] = "";
  int rc = run_script(server, false, "dir=$(mktemp -d /tmp/orca.XXXXXXXX) && chmod 755 \"$dir\" && echo \"$dir\"\n", none, &output, err);
  const char *line = rc == 0 ? strstr(buf_str(&output), "/tmp/orca.") : NULL;
  if (line)
    snprintf(to, sizeof to, "%.*s", (int)strcspn(line, "\r\n"), line);
  buf_reset(&output);
  if (rc == 0)
    rc = strlen(to) == 18 && !strchr(to, '\'') ? copy_packages(server, folder, to, err)
                                               : err_set(err, ERR_INVALID, "failed to create a temporary directory for the packages");
  if (rc == 0)
    rc = run_script(server, true, folder_script, (const char *const[3]){to}, &output, err);
  buf_free(&output);
  return rc;
}

int server_install(const struct server *server, const char *from, struct err *err) {
  struct buf output = BUF_INIT(OUTPUT_MAX);
  if (!is_repository(from))
    return install_folder(server, from, err);
  if (strpbrk(from, "'\\\n"))
    return err_set(err, ERR_INVALID, "invalid package repository URL: %s", from);
  int rc = run_script(server, true, repository_script, (const char *const[3]){from}, &output, err);
  buf_free(&output);
  return rc;
}

/* ---- the first master ---- */

static int read_login(const char *text, struct server_login *ret, struct err *err) {
  const char *token = strstr(text, "\norca_");
  size_t len = token ? strcspn(++token, "\r\n") : 0;
  read_ca(text, ret->ca);
  if (!*ret->ca || !len || len >= sizeof ret->token)
    return err_set(err, ERR_INVALID, "orcactl on the server returned no token");
  snprintf(ret->token, sizeof ret->token, "%.*s", (int)len, token);
  return 0;
}

void server_overlay_print(const struct server_overlay *overlay, struct buf *to) {
  if (*overlay->subnet || overlay->wireguard)
    buf_add_str(to, "\n[overlay]\n");
  if (*overlay->subnet)
    buf_printf(to, "subnet = \"%s\"\n", overlay->subnet);
  if (overlay->wireguard)
    buf_add_str(to, "encrypt = \"wireguard\"\n");
}

static void print_warning(const struct server *server, const char *output) {
  const char *warning = strstr(output, "Warning: ");
  char line[400];
  if (!warning)
    return;
  snprintf(line, sizeof line, "%.*s", (int)strcspn(warning, "\r\n"), warning);
  fprintf(stderr, "%s: %s\n", server->target, CLEAN(line));
}

void server_print_settings(const struct server *server, const struct server_overlay *overlay, struct buf *to) {
  const char *address = server->network.address;
  buf_printf(to, strchr(address, ':') ? "[api]\nlisten = [\"[%s]:6880\"]\ntls = true\n" : "[api]\nlisten = [\"%s:6880\"]\ntls = true\n", address);
  server_overlay_print(overlay, to);
}

static int start(const struct server *server, const char *token_name, const char *settings, struct buf *output, struct err *err) {
  const struct server_network *network = &server->network;
  const char *public_address = network_public_address(network);
  char options[160];
  snprintf(options, sizeof options, "--address %s%s%s%.45s", network->address, network_is_behind_nat(network) ? " --behind-nat" : "",
           public_address ? " --public-address " : "", public_address ? public_address : "");
  if (run_script(server, true, start_script, (const char *const[3]){options, token_name, settings}, output, err) < 0)
    return -1;

  print_warning(server, buf_str(output));
  return 0;
}

int server_start(const struct server *server, const struct server_overlay *overlay, struct server_login *ret, struct err *err) {
  struct buf output = BUF_INIT(OUTPUT_MAX), settings = BUF_INIT(4096);
  char id[9] = "", name[32];
  if (crypto_random_id(id, sizeof id - 1, err) < 0)
    return -1;

  snprintf(name, sizeof name, "setup-%s", id);
  server_print_settings(server, overlay, &settings);
  int rc = start(server, name, buf_str(&settings), &output, err);
  if (rc == 0)
    rc = read_login(buf_str(&output), ret, err);
  buf_wipe(&output);
  buf_free(&settings);
  return rc;
}

int server_start_local(const struct server *server, const char *settings, struct err *err) {
  if (strchr(settings, '\''))
    return err_set(err, ERR_INVALID, "the saved settings contain a single quote");

  struct buf output = BUF_INIT(OUTPUT_MAX);
  int rc = start(server, NULL, settings, &output, err);
  buf_free(&output);
  return rc;
}
