#include "common/spec/node_config.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/socket_address.h"
#include "common/spec/formats/read_file.h"
#include "common/spec/spec_table.h"

#define NODE_TOML_MAX (256u << 10)
#define COUNT(a) (sizeof(a) / sizeof *(a))
#define AT(member) .offset = offsetof(struct node_config, member)
#define PORT(name_, member, default_, help_)                                                                                                         \
  { .name = name_, .kind = SPEC_INTEGER, AT(member), .min = 1, .max = 65535, .otherwise = default_, .help = help_ }

static spec_read_fn read_masters, read_endpoints;

static const struct spec_choice roles[] = {{"master", NODE_MASTER, false, false}, {"worker", NODE_WORKER, false, false}, {NULL, 0, false, false}};
static const struct spec_choice backends[] = {{"raft", STORE_RAFT, false, false}, {"etcd", STORE_ETCD, false, false}, {NULL, 0, false, false}};

static const char *check_public_address(const char *text) {
  return !*text || socket_address_is_for_others(text) ? NULL : "expected an IP address that is reachable from other servers, like \"203.0.113.7\"";
}

static const struct spec_key node_keys[] = {
    {.name = "name",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     AT(name),
     .otherwise = "(the hostname)",
     .check = spec_check_name,
     .help = "The node's name, unique in the cluster."},
    {.name = "address",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     AT(address),
     .otherwise = "\"127.0.0.1\"",
     .check = spec_check_host,
     .help = "Address at which other nodes reach this node. A single-node cluster can use a loopback address."},
    {.name = "behind_nat",
     .kind = SPEC_BOOL,
     .flags = SPEC_NO_REFS,
     AT(behind_nat),
     .otherwise = "false",
     .help = "Set if `address` is a public IPv4 address that a NAT router maps to this server."},
    {.name = "local_dns",
     .kind = SPEC_BOOL,
     .flags = SPEC_NO_REFS,
     AT(local_dns),
     .otherwise = "false",
     .help = "Have the proxy, rather than Docker, serve container DNS on a node with a loopback address. `make up` enables this where possible."},
    {.name = "public_address",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     AT(public_address),
     .otherwise = "\"\"",
     .check = check_public_address,
     .help = "Second IP address at which clients reach a master's API. It can be assigned to the server or mapped by NAT."},
    {.name = "role",
     .kind = SPEC_CHOICE,
     .flags = SPEC_NO_REFS,
     AT(role),
     .otherwise = "\"master\"",
     .choices = roles,
     .help = "A master runs every daemon. A worker runs the agent, the proxy and the keeper."},
    {.name = "state_dir",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     AT(state_dir),
     .otherwise = "\"/var/lib/orca\"",
     .check = spec_check_absolute,
     .help = "Directory for daemon state, with the subdirectories `store/`, `proxy/` and `agent/`."},
    {.name = "run_dir",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     AT(run_dir),
     .otherwise = "\"/run/orca\"",
     .check = spec_check_absolute,
     .help = "Directory for local sockets and PID files."},
    {.name = "key_dir",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     AT(key_dir),
     .otherwise = "\"/etc/orca/keys\"",
     .check = spec_check_absolute,
     .help = "Directory for the node's key pairs and the cluster CA certificate. On masters, `apiserver/` also holds the CA key and `master.key`."},
    {.name = "docker",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     AT(docker),
     .otherwise = "\"/run/docker.sock\"",
     .check = spec_check_absolute,
     .help = "Docker Engine socket."},
};
static const struct spec_table node_table = {"[node]", "Identity and paths for this node.", NULL, KEYS(node_keys)};

static const struct spec_key master_keys[] = {
    {.name = "name",
     .kind = SPEC_STRING,
     .flags = SPEC_REQUIRED | SPEC_NO_REFS,
     .offset = offsetof(struct node_master, name),
     .check = spec_check_name,
     .help = "The master's node name."},
    {.name = "address",
     .kind = SPEC_STRING,
     .flags = SPEC_REQUIRED | SPEC_NO_REFS,
     .offset = offsetof(struct node_master, address),
     .check = spec_check_host,
     .help = "The master's address."},
    {.name = "key",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     .offset = offsetof(struct node_master, key),
     .otherwise = "\"\"",
     .check = spec_check_curve_key,
     .help = "Public key of the master's node gateway (orca-apiserver)."},
    {.name = "store_key",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     .offset = offsetof(struct node_master, store_key),
     .otherwise = "\"\"",
     .check = spec_check_curve_key,
     .help = "Public key of the master's store. Required only on masters."},
};
static const struct spec_table master_table = {"[[cluster.masters]]", "The masters, in the order in which daemons try them.", NULL,
                                               KEYS(master_keys)};

static const struct spec_key cluster_keys[] = {
    {.name = "id",
     .kind = SPEC_STRING,
     .flags = SPEC_REQUIRED | SPEC_NO_REFS,
     AT(cluster_id),
     .check = spec_check_cluster_id,
     .help = "Cluster ID. The agent labels its containers with it, so clusters that share a Docker daemon never touch each other's containers."},
    {.name = "masters", .kind = SPEC_TABLES, .table = &master_table, .read = read_masters, .help = "All masters in the cluster."},
};
static const struct spec_table cluster_table = {"[cluster]", "The cluster that this node belongs to.", NULL, KEYS(cluster_keys)};

/* "http://10.0.0.9:2379" */
static const char *check_etcd_url(const char *url) {
  const char *host = strncmp(url, "https://", 8) == 0 ? url + 8 : strncmp(url, "http://", 7) == 0 ? url + 7 : "";
  const char *port = strrchr(host, ':');
  bool good =
      port && port > host && port - host < 254 && strlen(port) <= 6 && strspn(port + 1, "0123456789") == strlen(port + 1) && atoi(port + 1) > 0;
  return good && !strpbrk(host, "/?#@ ") ? NULL : "expected a URL with a port, like \"https://10.0.0.9:2379\"";
}

static const struct spec_key store_keys[] = {
    {.name = "backend",
     .kind = SPEC_CHOICE,
     .flags = SPEC_NO_REFS,
     AT(store_backend),
     .otherwise = "\"raft\"",
     .choices = backends,
     .help = "`raft` is the built-in store. With `etcd`, orca-store uses an existing etcd v3 cluster."},
    {.name = "endpoints",
     .kind = SPEC_STRINGS,
     .flags = SPEC_NO_REFS,
     .check = check_etcd_url,
     .read = read_endpoints,
     .help = "etcd endpoint URLs, like `\"https://10.0.0.9:2379\"`."},
    {.name = "ca",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     AT(store_ca),
     .check = spec_check_absolute,
     .help = "Path to the etcd CA certificate. If unset, the system CAs are used."},
    {.name = "cert",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     AT(store_cert),
     .check = spec_check_absolute,
     .help = "Path to the etcd client certificate."},
    {.name = "key",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     AT(store_cert_key),
     .check = spec_check_absolute,
     .help = "Path to the etcd client key."},
    {.name = "prefix",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     AT(store_prefix),
     .otherwise = "\"/orca\"",
     .check = spec_check_absolute,
     .help = "etcd key prefix. Use a different prefix for each cluster."},
};
static const struct spec_table store_table = {"[store]", "Storage backend for cluster state. Applies only to masters.", NULL, KEYS(store_keys)};

static const struct spec_key port_keys[] = {
    PORT("api", port_api, "6880", "The REST API (orca-apiserver)."),
    PORT("gateway", port_gateway, "6881", "The gateway that node daemons connect to (orca-apiserver)."),
    PORT("store", port_store, "6882", "Store client connections."),
    PORT("raft", port_raft, "6883", "Raft replication between stores."),
    PORT("gossip", port_gossip, "6884", "Gossip between agents (UDP)."),
    PORT("http", port_http, "80", "Proxy HTTP port. `[proxy] http_port` in cluster.toml takes precedence."),
    PORT("https", port_https, "443", "Proxy HTTPS port. `[proxy] https_port` in cluster.toml takes precedence."),
};
static const struct spec_table port_table = {"[ports]", "Daemon ports. Change them only if the defaults are already in use.", NULL, KEYS(port_keys)};

static const struct spec_key root_keys[] = {
    {.name = "node", .kind = SPEC_TABLE, .table = &node_table},
    {.name = "cluster", .kind = SPEC_TABLE, .flags = SPEC_REQUIRED, .table = &cluster_table},
    {.name = "store", .kind = SPEC_TABLE, .table = &store_table},
    {.name = "ports", .kind = SPEC_TABLE, .table = &port_table},
};
const struct spec_table spec_node_file = {"node.toml", "Local settings that a node's daemons need before they can connect to the cluster.", NULL,
                                          KEYS(root_keys)};

static void read_masters(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  struct node_config *config = target;
  if (value->type != TOML_ARRAY) {
    spec_fault(r, value, "expected an array of tables like { name = \"n1\", address = \"10.0.0.1\", key = \"…\" }");
    return;
  }
  if (value->array.count == 0)
    return;
  config->masters = xcalloc(value->array.count, sizeof *config->masters);
  for (size_t i = 0; i < value->array.count; i++) {
    const struct toml_value *item = value->array.items[i];
    size_t mark = spec_path_push(r, "[%zu]", i);
    if (item->type == TOML_TABLE)
      spec_read_table(r, key->table, item, &config->masters[config->master_count++]);
    else
      spec_fault(r, item, "expected a table");
    spec_path_pop(r, mark);
  }
}

static void read_endpoints(struct spec_reader *r, const struct spec_key *key, const struct toml_value *value, void *target) {
  struct node_config *config = target;
  if (value->type != TOML_ARRAY || value->array.count == 0) {
    spec_fault(r, value, "expected an array like [\"https://10.0.0.9:2379\"]");
    return;
  }
  config->store_endpoints = xcalloc(value->array.count, sizeof *config->store_endpoints);
  for (size_t i = 0; i < value->array.count; i++) {
    size_t mark = spec_path_push(r, "[%zu]", i);
    const char *text = spec_read_string(r, key, value->array.items[i]);
    if (text)
      config->store_endpoints[config->store_endpoint_count++] = xstrdup(text);
    spec_path_pop(r, mark);
  }
}

/* ---- defaults and what concerns several keys ---- */

static void fill_table(const struct spec_table *table, void *target) {
  for (size_t i = 0; i < table->count; i++) {
    const struct spec_key *key = &table->keys[i];
    char *at = (char *)target + key->offset;
    const char *text = key->otherwise;
    if (key->kind == SPEC_STRING && !*(char **)at) {
      *(char **)at = text && *text == '"' ? xstrndup(text + 1, strlen(text) - 2) : xstrdup("");
    } else if (key->kind == SPEC_INTEGER && *(uint16_t *)at == 0) {
      *(uint16_t *)at = (uint16_t)atoi(text);
    }
  }
}

static void own_name(struct node_config *config) {
  char host[256] = "";
  if (config->name && *config->name)
    return;
  if (gethostname(host, sizeof host - 1) < 0)
    host[0] = 0;
  host[strcspn(host, ".")] = 0;
  for (char *c = host; *c; c++)
    *c = *c >= 'A' && *c <= 'Z' ? (char)(*c + 32) : *c;
  free(config->name);
  config->name = xstrdup(spec_check_name(host) ? "node" : host);
}

static void check_ports(const struct node_config *config, const struct toml_value *root, struct spec_reader *r) {
  const struct toml_value *ports = toml_get(root, "ports");
  for (size_t i = 0; i < COUNT(port_keys); i++) {
    for (size_t j = 0; j < i; j++) {
      uint16_t a = *(const uint16_t *)((const char *)config + port_keys[i].offset),
               b = *(const uint16_t *)((const char *)config + port_keys[j].offset);
      if (a != b || strcmp(port_keys[i].name, "gossip") == 0 || strcmp(port_keys[j].name, "gossip") == 0) /* UDP */
        continue;
      const struct toml_value *at = toml_get(ports, port_keys[i].name);
      size_t blamed = at ? i : j, other = at ? j : i; /* the one that was written, not the other's default */
      at = at ? at : toml_get(ports, port_keys[j].name);
      size_t mark = spec_path_push(r, "ports.%s", port_keys[blamed].name);
      spec_fault(r, at ? at : root, "port %u is already used by `%s`", a, port_keys[other].name);
      spec_path_pop(r, mark);
    }
  }
}

static void check_store(const struct node_config *config, const struct toml_value *root, struct spec_reader *r) {
  const struct toml_value *store = toml_get(root, "store");
  size_t mark = spec_path_push(r, "store");
  if (config->store_backend == STORE_ETCD && !toml_get(store, "endpoints"))
    spec_fault(r, store, "`backend = \"etcd\"` requires `endpoints`");
  if (config->store_backend == STORE_RAFT && toml_get(store, "endpoints"))
    spec_fault(r, store, "`endpoints` requires `backend = \"etcd\"`");
  if (!*config->store_cert != !*config->store_cert_key)
    spec_fault(r, store, "`cert` and `key` must be set together");
  spec_path_pop(r, mark);
}

static void check_local_dns(const struct node_config *config, const struct toml_value *root, struct spec_reader *r) {
  if (!config->local_dns || strcmp(node_api_address(config->address), config->address) == 0)
    return;
  size_t mark = spec_path_push(r, "node.local_dns");
  spec_fault(r, toml_get(toml_get(root, "node"), "local_dns"), "applies only to loopback addresses: on other addresses, the proxy always serves DNS");
  spec_path_pop(r, mark);
}

int node_config_parse(const char *file, const char *text, size_t len, struct node_config *ret, struct spec_faults *faults, struct err *err) {
  struct node_config config = {0};
  struct spec_reader r = {.faults = faults, .file = file, .path = BUF_INIT(1024)};
  size_t first = faults->count;
  struct toml_doc *doc = toml_parse(text, len, spec_syntax_fault, &r);
  const struct toml_value *root = toml_root(doc);
  r.partial = toml_fault_count(doc) > 0;
  spec_read_table(&r, &spec_node_file, root, &config);
  own_name(&config);
  fill_table(&node_table, &config);
  fill_table(&cluster_table, &config);
  fill_table(&store_table, &config);
  fill_table(&port_table, &config);
  for (size_t i = 0; i < config.master_count; i++)
    fill_table(&master_table, &config.masters[i]);
  check_ports(&config, root, &r);
  check_store(&config, root, &r);
  check_local_dns(&config, root, &r);
  toml_free(doc);
  buf_free(&r.path);
  spec_faults_sort(faults, first);
  int rc = spec_faults_err(faults, err);
  if (rc == 0)
    *ret = config;
  else
    node_config_free(&config);
  return rc;
}

int node_config_read(const char *path, struct node_config *ret, struct spec_faults *faults, struct err *err) {
  struct buf text = BUF_INIT(NODE_TOML_MAX);
  int rc = spec_read_file(AT_FDCWD, path, &text, err);
  if (rc == 0)
    rc = node_config_parse(path, buf_str(&text), text.len, ret, faults, err);
  buf_free(&text);
  return rc;
}

void node_config_free(struct node_config *config) {
  if (!config)
    return;
  free(config->name);
  free(config->address);
  free(config->public_address);
  free(config->state_dir);
  free(config->run_dir);
  free(config->key_dir);
  free(config->docker);
  free(config->cluster_id);
  for (size_t i = 0; i < config->master_count; i++) {
    free(config->masters[i].name);
    free(config->masters[i].address);
    free(config->masters[i].key);
    free(config->masters[i].store_key);
  }
  free(config->masters);
  for (size_t i = 0; i < config->store_endpoint_count; i++)
    free(config->store_endpoints[i]);
  free(config->store_endpoints);
  free(config->store_ca);
  free(config->store_cert);
  free(config->store_cert_key);
  free(config->store_prefix);
  *config = (struct node_config){0};
}

bool node_config_founds(const struct node_config *config) {
  return !config->master_count || strcmp(config->masters[0].name, config->name) == 0;
}

const char *node_listen_address(const struct node_config *config) {
  return config->behind_nat ? "0.0.0.0" : config->address;
}

const char *node_connect_address(const struct node_config *config, const char *address) {
  return config->behind_nat && strcmp(address, config->address) == 0 ? "127.0.0.1" : address;
}

const char *node_api_address(const char *node_address) {
  return strncmp(node_address, "127.", 4) == 0 ? node_address : "127.0.0.1";
}

bool node_api_socket(const struct node_config *config, char *out, size_t size) {
  return snprintf(out, size, "%s/api/rest.sock", config->run_dir) < (int)size;
}
