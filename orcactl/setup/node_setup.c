#include "orcactl/setup/node_setup.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/socket_address.h"
#include "common/spec/node_config.h"
#include "common/spec/spec.h"
#include "orcactl/setup/init.h"

static const char *const port_names[PORT_COUNT] = {"api", "gateway", "store", "raft", "gossip", "http", "https"};
static const struct {
  const char *daemon;
  bool worker; /* of workers too */
} keys[] = {{"store", false}, {"apiserver", false}, {"scheduler", false}, {"agent", true}, {"proxy", true}, {"keeper", true}, {"admin", false}};

/* ---- plan ---- */

void node_setup_name_of_host(const char *host, char out[64]) {
  size_t n = 0;
  for (const char *p = host; *p && *p != '.' && n < 62; p++) {
    char c = (char)tolower((unsigned char)*p);
    if (isalnum((unsigned char)c) || (c == '-' && n > 0))
      out[n++] = c;
  }
  while (n && out[n - 1] == '-')
    n--;
  out[n] = 0;
  if (!n)
    snprintf(out, 64, "n1");
}

static int join_text(char out[PATH_MAX], const char *root, const char *below, struct err *err) {
  if ((size_t)snprintf(out, PATH_MAX, "%s/%s", root, below) >= PATH_MAX)
    return err_set(err, ERR_INVALID, "path too long: %s", root);
  return 0;
}

static int plan_root_dirs(struct node_setup *plan, const char *root, struct err *err) {
  plan->system_wide = !root;
  if (!root) {
    snprintf(plan->node_toml, sizeof plan->node_toml, "/etc/orca/node.toml");
    snprintf(plan->key_dir, sizeof plan->key_dir, "/etc/orca/keys");
    snprintf(plan->state_dir, sizeof plan->state_dir, "/var/lib/orca");
    snprintf(plan->run_dir, sizeof plan->run_dir, "/run/orca");
    return 0;
  }
  char absolute[PATH_MAX];
  if (file_mkdir_p(root, 0755, err) < 0)
    return -1;
  if (!realpath(root, absolute))
    return err_errno(err, errno, "%s", root);
  if (strpbrk(absolute, "\"\\\n"))
    return err_set(err, ERR_INVALID, "the directory path must not contain quotes, backslashes or newlines: %s", absolute);
  return join_text(plan->node_toml, absolute, "node.toml", err) || join_text(plan->key_dir, absolute, "keys", err) ||
                 join_text(plan->state_dir, absolute, "state", err) || join_text(plan->run_dir, absolute, "run", err)
             ? -1
             : 0;
}

int node_setup_paths(struct node_setup *plan, const char *root, struct err *err) {
  if (plan_root_dirs(plan, root, err) < 0 || join_text(plan->api_dir, plan->key_dir, "apiserver", err) < 0 ||
      join_text(plan->store_mark_dir, plan->key_dir, NODE_STORE_MARK_DIR, err) < 0)
    return -1;
  snprintf(plan->config_dir, sizeof plan->config_dir, "%s", plan->node_toml);
  *strrchr(plan->config_dir, '/') = 0;
  return 0;
}

int node_setup_check_address(const char *address, bool allow_nat, bool *ret_behind_nat, struct err *err) {
  union socket_address at;
  if (!socket_address_set(&at, address, 1))
    return err_set(err, ERR_INVALID, "not an IP address: %.80s", address);
  *ret_behind_nat = node_setup_port_taken(address, 0) == EADDRNOTAVAIL;
  if (*ret_behind_nat && !allow_nat)
    return err_set(
        err, ERR_INVALID,
        "%s is not assigned to this server (see `ip address`). If it is forwarded here by NAT, as is common for cloud public IPs, add --behind-nat",
        address);
  if (*ret_behind_nat && (at.sa.sa_family != AF_INET || !socket_address_is_for_others(address)))
    return err_set(err, ERR_INVALID, "%s is not assigned to this server, and --behind-nat requires an IPv4 address that other servers can reach",
                   address);
  return 0;
}

int node_setup_check_public_address(const char *address, bool is_worker, struct err *err) {
  if (is_worker)
    return err_set(err, ERR_INVALID, "--public-address sets the API's address and applies only to masters");
  return socket_address_is_for_others(address)
             ? 0
             : err_set(err, ERR_INVALID, "--public-address %.80s: expected an IP address that other machines can reach", address);
}

static int plan_identity(struct node_setup *plan, const struct node_setup_options *o, struct err *err) {
  char host[256] = "";
  if (gethostname(host, sizeof host - 1) < 0)
    host[0] = 0;
  if (o->name)
    snprintf(plan->name, sizeof plan->name, "%s", o->name);
  else
    node_setup_name_of_host(host, plan->name);
  if (!spec_name_valid(plan->name) || (o->name && strcmp(plan->name, o->name) != 0))
    return err_set(err, ERR_INVALID, "invalid node name %s: use at most 63 lowercase letters, digits and hyphens", o->name ? o->name : plan->name);
  const char *address = o->address ? o->address : "127.0.0.1";
  if (node_setup_check_address(address, o->behind_nat, &plan->behind_nat, err) < 0 ||
      (o->public_address && node_setup_check_public_address(o->public_address, o->worker, err) < 0))
    return -1;
  snprintf(plan->address, sizeof plan->address, "%s", address);
  if (o->public_address && strcmp(o->public_address, address) != 0)
    snprintf(plan->public_address, sizeof plan->public_address, "%s", o->public_address);
  snprintf(plan->docker, sizeof plan->docker, "%s", o->docker ? o->docker : "/run/docker.sock");
  struct sockaddr_un un;
  if (strlen(plan->run_dir) + sizeof "/agent.sock" > sizeof un.sun_path)
    return err_set(err, ERR_INVALID, "%s: the path is too long for Unix sockets (%zu characters at most)", plan->run_dir,
                   sizeof un.sun_path - sizeof "/agent.sock");
  return 0;
}

int node_setup_port_taken(const char *address, uint16_t port) {
  union socket_address at;
  if (!socket_address_set(&at, address, 1))
    return EINVAL;
  at.in.sin_port = htons(port); /* may be 0, for any; both families have it at this place */
  int fd = socket(at.sa.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0)
    return errno;
  int one = 1;
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
  bool ok = bind(fd, &at.sa, socket_address_len(&at)) == 0 && listen(fd, 1) == 0;
  int why = ok ? 0 : errno;
  close(fd);
  return why;
}

/* Checks the proxy's port. The proxy also listens on ::1 besides 127.0.0.1, and on all addresses if the node's address isn't one of this machine. */
static int http_port_taken(const char *address, uint16_t port) {
  const char *other = strcmp(address, "127.0.0.1") == 0 ? "::1" : strncmp(address, "127.", 4) == 0 ? NULL : "::";
  int why = node_setup_port_taken(address, port);
  return why || !other || node_setup_port_taken(other, port) != EADDRINUSE ? why : EADDRINUSE;
}

static bool port_planned(const struct node_setup *plan, unsigned before, uint16_t port) {
  for (unsigned i = 0; i < before; i++)
    if (plan->ports[i] == port)
      return true;
  return false;
}

static int refuse_port(const struct node_setup *plan, unsigned i, uint32_t port, int why, struct err *err) {
  return err_set(err, why == EACCES ? ERR_DENIED : ERR_CONFLICT, "port %" PRIu32 " (%s) %s%s: %sor use --free-ports to pick unused ports", port,
                 port_names[i], why == EACCES ? "requires root on " : "is already in use on ", plan->address,
                 i == PORT_HTTP    ? "specify another with --http-port PORT, "
                 : i == PORT_HTTPS ? "specify another with --https-port PORT, "
                                   : "stop the process that uses it, ");
}

static int plan_ports(struct node_setup *plan, const struct node_setup_options *o, struct err *err) {
  static const uint16_t defaults[PORT_COUNT] = {6880, 6881, 6882, 6883, 6884, 80, 443};
  const char *address = plan->behind_nat ? "0.0.0.0" : plan->address;
  for (unsigned i = 0; i < PORT_COUNT; i++) {
    uint32_t first = i == PORT_HTTP && o->http_port ? o->http_port : i == PORT_HTTPS && o->https_port ? o->https_port : defaults[i];
    uint32_t port = first;
    int why = 0;
    if (plan->worker && i < PORT_HTTP) { /* a master's; the joining node is told the gateway's */
      plan->ports[i] = defaults[i];
      continue;
    }
    while (port <= UINT16_MAX && (port_planned(plan, i, (uint16_t)port) ||
                                  (why = (i < PORT_HTTP ? node_setup_port_taken : http_port_taken)(address, (uint16_t)port)) != 0)) {
      if (!o->free_ports)
        return refuse_port(plan, i, port, why, err);
      port = port < 1024 ? port + 8000 : port + 10;
    }
    if (port > UINT16_MAX)
      return err_set(err, ERR_CONFLICT, "no free port at or above %" PRIu32 " for %s", first, port_names[i]);
    plan->ports[i] = (uint16_t)port;
  }
  return 0;
}

/* ---- create ---- */

int node_setup_exists(const char *folder, const char *name, char out[PATH_MAX], struct err *err) {
  if (join_text(out, folder, name, err) < 0)
    return -1;
  return access(out, F_OK) == 0;
}

static int make_bus_keys(const struct node_setup *plan, struct err *err) {
  for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
    char file[80], path[PATH_MAX];
    if (plan->worker && !keys[i].worker)
      continue;
    snprintf(file, sizeof file, "%s.pub", keys[i].daemon);
    int there = node_setup_exists(plan->key_dir, file, path, err);
    if (there < 0)
      return -1;
    if (there)
      continue;
    struct bus_key_pair pair;
    int rc = bus_key_new(&pair, err) < 0 || bus_key_save(plan->key_dir, keys[i].daemon, &pair, err) < 0 ? -1 : 0;
    crypto_wipe(&pair, sizeof pair);
    if (rc < 0)
      return -1;
  }
  return 0;
}

bool node_setup_has_keys(const struct node_setup *setup) {
  char path[PATH_MAX];
  return node_setup_exists(setup->key_dir, "agent.pub", path, NULL) > 0;
}

int node_setup_remove_keys(const struct node_setup *setup, struct err *err) {
  for (size_t i = 0; i < 2 * (sizeof keys / sizeof *keys); i++) {
    char file[80], path[PATH_MAX];
    snprintf(file, sizeof file, "%s.%s", keys[i / 2].daemon, i % 2 ? "key" : "pub");
    if (join_text(path, setup->key_dir, file, err) < 0)
      return -1;
    if (unlink(path) < 0 && errno != ENOENT)
      return err_errno(err, errno, "%s", path);
  }
  const char *const folders[] = {setup->api_dir, setup->store_mark_dir, setup->key_dir, setup->state_dir, setup->run_dir};
  for (size_t i = 0; i < sizeof folders / sizeof *folders && !setup->system_wide; i++) /* the system's belong to the packages */
    if (rmdir(folders[i]) < 0 && errno != ENOENT && errno != ENOTEMPTY)
      return err_errno(err, errno, "%s", folders[i]);
  return 0;
}

int node_setup_public_key(const struct node_setup *plan, const char *name, char out[BUS_KEY_LEN + 1], struct err *err) {
  char file[80], path[PATH_MAX];
  struct buf text = BUF_INIT(BUS_KEY_LEN + 2);
  snprintf(file, sizeof file, "%s.pub", name);
  int rc = join_text(path, plan->key_dir, file, err) < 0 ? -1 : file_read(path, 0, &text, err);
  if (rc == 0 && strcspn(buf_str(&text), "\n") != BUS_KEY_LEN)
    rc = err_set(err, ERR_INVALID, "%s is not a public key", path);
  if (rc == 0)
    snprintf(out, BUS_KEY_LEN + 1, "%.*s", BUS_KEY_LEN, buf_str(&text));
  buf_free(&text);
  return rc;
}

/* ---- file owners ---- */

static int set_owner(const char *path, uid_t user, gid_t group, mode_t mode, struct err *err) {
  int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
  int rc = fd < 0 || fchown(fd, user, group) < 0 || fchmod(fd, mode) < 0 ? err_errno(err, errno, "chown %s", path) : 0;
  if (fd >= 0)
    close(fd);
  return rc;
}

static int set_key_owner(const struct node_setup *plan, const char *daemon, gid_t group, struct err *err) {
  char user[64], file[80], path[PATH_MAX];
  snprintf(user, sizeof user, "orca-%s", daemon);
  snprintf(file, sizeof file, "%s.key", daemon);
  const struct passwd *owner = getpwnam(user);
  if (!owner) /* admin.key belongs to root */
    return 0;
  return join_text(path, plan->key_dir, file, err) < 0 ? -1 : set_owner(path, owner->pw_uid, group, 0400, err);
}

/* If the daemons have their own users (deploy/systemd), gives each its key, the apiserver its folder, and the group the shared files. The folder is
 * last: afterwards root may not change its files. */
static int set_owners(const struct node_setup *plan, struct err *err) {
  static const char *const own[] = {"ca.key", "master.key", "first-token"};
  const struct group *shared = getgrnam("orca");
  const struct passwd *user = getpwnam("orca-apiserver");
  if (geteuid() != 0 || !plan->system_wide || !shared || !user)
    return 0;
  gid_t group = shared->gr_gid;
  uid_t apiserver = user->pw_uid;
  if (set_owner(plan->config_dir, 0, 0, 0755, err) < 0 || set_owner(plan->key_dir, 0, group, 0750, err) < 0 ||
      set_owner(plan->state_dir, 0, 0, 0755, err) < 0 || set_owner(plan->run_dir, 0, group, 03770, err) < 0)
    return -1;
  for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
    if ((keys[i].worker || !plan->worker) && set_key_owner(plan, keys[i].daemon, group, err) < 0)
      return -1;
  for (size_t i = 0; i < sizeof own / sizeof *own && !plan->worker; i++) {
    char path[PATH_MAX];
    if (join_text(path, plan->api_dir, own[i], err) < 0)
      return -1;
    if (access(path, F_OK) < 0) /* the apiserver of a master that joins gets its keys from the others */
      continue;
    if (set_owner(path, apiserver, group, 0400, err) < 0)
      return -1;
  }
  const struct passwd *store = plan->worker ? NULL : getpwnam("orca-store");
  if (store && set_owner(plan->store_mark_dir, store->pw_uid, group, 0700, err) < 0)
    return -1;
  return plan->worker ? 0 : set_owner(plan->api_dir, apiserver, group, 0700, err);
}

static int write_node_toml(const struct node_setup *plan, const struct node_setup_master *masters, size_t count, struct err *err) {
  struct buf text = BUF_INIT(1 << 16);
  buf_printf(&text, "# Written by orcactl %s. Startup configuration for this server's daemons.\n[node]\nname = \"%s\"\naddress = \"%s\"\n%s",
             plan->worker ? "join" : "init", plan->name, plan->address, plan->behind_nat ? "behind_nat = true\n" : "");
  if (*plan->public_address)
    buf_printf(&text, "public_address = \"%s\"\n", plan->public_address);
  buf_printf(&text, "role = \"%s\"\nstate_dir = \"%s\"\nrun_dir = \"%s\"\nkey_dir = \"%s\"\ndocker = \"%s\"\n\n[cluster]\nid = \"%s\"\nmasters = [",
             plan->worker ? "worker" : "master", plan->state_dir, plan->run_dir, plan->key_dir, plan->docker, plan->cluster_id);
  for (size_t i = 0; i < count; i++) {
    /* Z85 contains no quotes or backslashes, so a literal string needs no escapes. */
    buf_printf(&text, "%s{ name = \"%s\", address = \"%s\", key = '%s'", i ? ", " : "", masters[i].name, masters[i].address, masters[i].key);
    if (*masters[i].store_key)
      buf_printf(&text, ", store_key = '%s'", masters[i].store_key);
    buf_add_str(&text, " }");
  }
  buf_add_str(&text, "]\n\n[ports]\n");
  for (unsigned i = 0; i < PORT_COUNT; i++)
    buf_printf(&text, "%s = %u\n", port_names[i], plan->ports[i]);
  int rc = buf_failed(&text) ? err_set(err, ERR_MEMORY, "out of memory") : file_write(plan->node_toml, text.data, text.len, 0644, err);
  buf_free(&text);
  return rc;
}

static bool is_from_installer(const struct node_setup_options *options) {
  return !options->root && access(LOCAL_SETUP_DONE, F_OK) == 0;
}

static int refuse_installed_cluster(struct err *err) {
  return err_set(err, ERR_CONFLICT,
                 "this node is already initialized: the installer has created a cluster here. If it was never used, delete it permanently with "
                 "`apt-get purge orca-common`, run the installer with `sh -s orca-master`, then retry. If it is in use, use another server, or "
                 "follow the disaster recovery guide to restore it");
}

int node_setup_plan(const struct node_setup_options *options, struct node_setup *ret, struct err *err) {
  *ret = (struct node_setup){.worker = options->worker};
  if (!options->root && geteuid() != 0)
    return err_set(err, ERR_DENIED, "writing to /etc/orca requires root: use sudo, or choose another directory with --root DIR");
  if (node_setup_paths(ret, options->root, err) < 0)
    return -1;
  if (access(ret->node_toml, F_OK) == 0)
    return is_from_installer(options) ? refuse_installed_cluster(err)
                                      : err_set(err, ERR_CONFLICT, "%s exists: this node is already initialized", ret->node_toml);
  return plan_identity(ret, options, err) < 0 || plan_ports(ret, options, err) < 0 ? -1 : 0;
}

static bool has_master(const struct node_config *config, const char *address) {
  for (size_t i = 0; i < config->master_count; i++)
    if (strcmp(config->masters[i].address, address) == 0)
      return true;
  return false;
}

int node_setup_again(const struct node_setup_options *options, const char *master, struct node_setup *ret, struct err *err) {
  struct node_config config;
  struct spec_faults faults = {0};
  *ret = (struct node_setup){.worker = true};
  if (node_setup_paths(ret, options->root, err) < 0)
    return -1;
  if (access(ret->node_toml, F_OK) != 0)
    return 0;
  int rc = node_config_read(ret->node_toml, &config, &faults, err);
  spec_faults_free(&faults);
  if (rc < 0)
    return -1;
  if (config.role == NODE_MASTER && is_from_installer(options))
    rc = refuse_installed_cluster(err);
  else if (config.role == NODE_MASTER || !has_master(&config, master))
    rc = err_set(err, ERR_CONFLICT, "%s exists: this machine is %s. To join another cluster, remove orca's files first", ret->node_toml,
                 config.role == NODE_MASTER ? "a master" : "a node in a cluster with different masters");
  else if (options->name && strcmp(options->name, config.name) != 0)
    rc = err_set(err, ERR_CONFLICT, "%s exists: this machine is node %s at %s. Join without --name, or delete that file first", ret->node_toml,
                 config.name, config.address);
  ret->behind_nat = config.behind_nat;
  snprintf(ret->docker, sizeof ret->docker, "%s", config.docker);
  snprintf(ret->name, sizeof ret->name, "%s", config.name);
  snprintf(ret->address, sizeof ret->address, "%s", config.address);
  snprintf(ret->key_dir, sizeof ret->key_dir, "%s", config.key_dir);
  node_config_free(&config);
  return rc < 0 ? -1 : 1;
}

int node_setup_check_no_store(const struct node_setup *setup, struct err *err) {
  char path[PATH_MAX];
  int there = node_setup_exists(setup->key_dir, NODE_STORE_MARK, path, err);
  if (there <= 0)
    return there;
  return err_set(err, ERR_CONFLICT,
                 "%.150s contains a former master's keys, which cannot be reused. Remove that master (`orcactl master rm NAME`), delete orca's files "
                 "here (apt-get purge orca-master orca-worker orca-common), and join again",
                 setup->key_dir);
}

int node_setup_forget_state(const struct node_setup *setup, struct err *err) {
  static const char *const marks[] = {NODE_STORE_MARK, NODE_STATE_MARK};
  for (size_t i = 0; i < sizeof marks / sizeof *marks; i++) {
    char path[PATH_MAX];
    if (join_text(path, setup->key_dir, marks[i], err) < 0)
      return -1;
    if (unlink(path) < 0 && errno != ENOENT)
      return err_errno(err, errno, "%s", path);
  }
  return 0;
}

int node_setup_make_keys(const struct node_setup *setup, struct err *err) {
  return file_mkdir_p(setup->config_dir, 0755, err) < 0 || file_mkdir_p(setup->key_dir, 0700, err) < 0 ||
                 (!setup->worker && (file_mkdir_p(setup->api_dir, 0700, err) < 0 || file_mkdir_p(setup->store_mark_dir, 0700, err) < 0)) ||
                 file_mkdir_p(setup->state_dir, 0700, err) < 0 || file_mkdir_p(setup->run_dir, 0755, err) < 0 || make_bus_keys(setup, err) < 0
             ? -1
             : 0;
}

int node_setup_finish(const struct node_setup *setup, const struct node_setup_master *masters, size_t count, struct err *err) {
  return set_owners(setup, err) < 0 || write_node_toml(setup, masters, count, err) < 0 ? -1 : 0;
}
