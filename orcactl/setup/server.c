#include "orcactl/setup/server.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/crypto/crypto.h"
#include "orcactl/setup/run_program.h"

#define OUTPUT_MAX ((size_t)4 << 20)
#define FILES_MAX 16u

static const char check_script[] =
    "[ \"$(id -u)\" = 0 ] || sudo -n true 2>/dev/null || { echo 'this user is not root, and can not use sudo without a password'; exit 1; }\n"
    "command -v apt-get >/dev/null || { echo 'it does not use Debian packages: install orca there by hand, then use orcactl join'; exit 1; }\n"
    "[ -d /run/systemd/system ] || { echo 'it does not run systemd'; exit 1; }\n"
    "set -- $SSH_CONNECTION\n"
    "echo \"address=$3\"\n"
    "[ ! -e /usr/libexec/orca/orca-store ] || echo has_orca\n"
    "[ -e /etc/orca/node.toml ] || exit 0\n"
    "echo is_node\n"
    "root() { if [ \"$(id -u)\" = 0 ]; then \"$@\"; else sudo -n \"$@\"; fi; }\n"
    "root sed -n -E 's/^ *(name|id) *= *[^a-z0-9]([a-z0-9-]+).*/node_\\1=\\2/p' /etc/orca/node.toml\n"
    "root cat /etc/orca/keys/ca.pem 2>/dev/null || true\n";

static const char repository_script[] =
    "command -v curl >/dev/null || { apt-get update -q && apt-get install -y -q curl ca-certificates; } >/dev/null || exit\n"
    "script=$(curl -fsS \"$1/install.sh\") || exit\n"
    "printf '%s\\n' \"$script\" | sh -s orca-master\n";

static const char folder_script[] = "export DEBIAN_FRONTEND=noninteractive\n"
                                    "add_packages() { apt-get install -y -q \"$1\"/*.deb; }\n"
                                    "add_packages \"$1\" >/dev/null 2>&1 || { apt-get update -q >/dev/null && add_packages \"$1\"; } || exit\n"
                                    "rm -rf \"$1\"\n";

static const char start_script[] =
    "set -eu\n"
    "export HOME=/root\n"
    "[ -e /etc/orca/node.toml ] || orcactl init --address \"$1\" >/dev/null\n"
    "[ -d /root/.orca/tokens ] || { echo 'it has no admin token: log in on this machine (orcactl login), or see docs/cluster/recovery.md'; "
    "exit 1; }\n"
    "systemctl enable -q --now orca-master.target\n"
    "tries=0\n"
    "until orcactl nodes >/dev/null 2>&1; do\n"
    "  tries=$((tries + 1))\n"
    "  [ $tries -lt 120 ] || { echo 'orca does not start: see journalctl -u \"orca-*\" there'; exit 1; }\n"
    "  sleep 0.5\n"
    "done\n"
    "dir=$(mktemp -d)\n"
    "printf '[api]\\nlisten = [\"%s:6880\"]\\ntls = true\\n' \"$1\" >\"$dir/cluster.toml\"\n"
    "orcactl -C \"$dir\" deploy >\"$dir/log\" 2>&1 || { cat \"$dir/log\"; exit 1; }\n"
    "rm -rf \"$dir\"\n"
    "cat /etc/orca/keys/ca.pem\n"
    "orcactl token create --name \"$2\" --role admin\n";

/* The last line that the server has printed: ssh's own complaint, or that of a script. */
static int fail(struct buf *output, struct err *err) {
  char *text = xstrdup(buf_str(output)), *save = NULL, last[400] = "";
  for (char *line = text ? strtok_r(text, "\r\n", &save) : NULL; line; line = strtok_r(NULL, "\r\n", &save))
    snprintf(last, sizeof last, "%s", line);
  free(text);
  return *last ? err_set(err, ERR_IO, "%s", last) : -1;
}

/* words: those that the script has as $1, $2. They contain no quotes. */
static int run_script(const struct server *server, bool as_root, const char *script, const char *const words[2], struct buf *output,
                      struct err *err) {
  bool root = strncmp(server->target, "root@", 5) == 0;
  const char *const argv[] = {"ssh", "-o", "ConnectTimeout=10", "--", server->target, root || !as_root ? "sh" : "sudo -n sh", NULL};
  struct buf text = BUF_INIT(65536);
  buf_printf(&text, "set -- '%s' '%s'\n%s", words[0], words[1], script);
  int rc = buf_failed(&text) ? err_set(err, ERR_MEMORY, "no memory") : run_program_quietly(argv, buf_str(&text), output, err);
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

int server_check(struct server *server, struct err *err) {
  struct buf output = BUF_INIT(OUTPUT_MAX);
  int rc = run_script(server, false, check_script, (const char *const[]){"", ""}, &output, err);
  static const char name_letters[] = "abcdefghijklmnopqrstuvwxyz0123456789-";
  read_value(buf_str(&output), "address=", "0123456789abcdefABCDEF.:", server->address, sizeof server->address);
  read_value(buf_str(&output), "node_name=", name_letters, server->name, sizeof server->name);
  read_value(buf_str(&output), "node_id=", name_letters, server->cluster_id, sizeof server->cluster_id);
  read_ca(buf_str(&output), server->ca);
  server->has_orca = strstr(buf_str(&output), "has_orca");
  server->is_node = strstr(buf_str(&output), "is_node");
  buf_free(&output);
  if (rc == 0 && server->is_node && (!*server->name || !*server->cluster_id))
    return err_set(err, ERR_INVALID, "its /etc/orca/node.toml does not say which node of which cluster it is");
  return rc == 0 && !*server->address ? err_set(err, ERR_INVALID, "its ssh does not say at which address it was reached") : rc;
}

/* ---- packages ---- */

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
    return err_set(err, ERR_NOT_FOUND, "%s: no packages of orca: `make deb` makes them", folder);
  snprintf(there, sizeof there, "%s:%s/", server->target, to);
  argv[3 + count] = there;
  struct buf output = BUF_INIT(OUTPUT_MAX);
  int rc = run_program_quietly(argv, "", &output, err) < 0 ? fail(&output, err) : 0;
  buf_free(&output);
  return rc;
}

static int install_folder(const struct server *server, const char *folder, struct err *err) {
  struct buf output = BUF_INIT(OUTPUT_MAX);
  const char *const none[] = {"", ""};
  char to[64] = "";
  int rc = run_script(server, false, "dir=$(mktemp -d /tmp/orca.XXXXXXXX) && chmod 755 \"$dir\" && echo \"$dir\"\n", none, &output, err);
  const char *line = rc == 0 ? strstr(buf_str(&output), "/tmp/orca.") : NULL;
  if (line)
    snprintf(to, sizeof to, "%.*s", (int)strcspn(line, "\r\n"), line);
  buf_reset(&output);
  if (rc == 0)
    rc = strlen(to) == 18 && !strchr(to, '\'') ? copy_packages(server, folder, to, err) : err_set(err, ERR_INVALID, "it made no folder for packages");
  if (rc == 0)
    rc = run_script(server, true, folder_script, (const char *const[]){to, ""}, &output, err);
  buf_free(&output);
  return rc;
}

int server_install(const struct server *server, const char *from, struct err *err) {
  struct buf output = BUF_INIT(OUTPUT_MAX);
  if (strncmp(from, "https://", 8) != 0 && strncmp(from, "http://", 7) != 0)
    return install_folder(server, from, err);
  if (strpbrk(from, "'\\\n"))
    return err_set(err, ERR_INVALID, "not the address of a package repository: %s", from);
  int rc = run_script(server, true, repository_script, (const char *const[]){from, ""}, &output, err);
  buf_free(&output);
  return rc;
}

/* ---- the first master ---- */

static int read_login(const char *text, struct server_login *ret, struct err *err) {
  const char *token = strstr(text, "\norca_");
  size_t len = token ? strcspn(++token, "\r\n") : 0;
  read_ca(text, ret->ca);
  if (!*ret->ca || !len || len >= sizeof ret->token)
    return err_set(err, ERR_INVALID, "its orcactl gave no token");
  snprintf(ret->token, sizeof ret->token, "%.*s", (int)len, token);
  return 0;
}

int server_start(const struct server *server, struct server_login *ret, struct err *err) {
  struct buf output = BUF_INIT(OUTPUT_MAX);
  char id[9] = "", name[32];
  if (crypto_random_id(id, sizeof id - 1, err) < 0)
    return -1;
  snprintf(name, sizeof name, "setup-%s", id);
  int rc = run_script(server, true, start_script, (const char *const[]){server->address, name}, &output, err);
  if (rc == 0)
    rc = read_login(buf_str(&output), ret, err);
  buf_wipe(&output);
  return rc;
}
