#include "orcactl/setup/init.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/json.h"
#include "common/spec/node_config.h"
#include "common/spec/spec.h"
#include "common/tls/cert.h"
#include "orcactl/connect/context.h"
#include "common/spec/faults.h"

#define TOKEN_LETTERS 52 /* of 5 bits: 260 */

struct plan {
  struct node_setup node;
  char context[64];
};

/* Whether the context belongs to another cluster that may still exist: replacing it would lose its only token. */
static bool is_of_another_cluster(const struct plan *plan, const json_t *context) {
  const char *url = json_text_or_null(context, "url"), *node = json_text_or_null(context, "node");
  char address[INET6_ADDRSTRLEN];
  unsigned port;
  if (!url)
    return false;
  if (node)
    return strcmp(node, plan->node.node_toml) != 0 && access(node, F_OK) == 0;
  return sscanf(url, "http://%45[0-9.]:%u", address, &port) != 2 || node_setup_port_taken(address, (uint16_t)port) != 0;
}

static int plan_context(struct plan *plan, const struct init_options *o, struct err *err) {
  json_t *all = context_all(err);
  if (!all)
    return -1;
  const json_t *contexts = json_object_get(all, "contexts"), *taken;
  char wanted[sizeof plan->context];
  int rc = 0;
  snprintf(plan->context, sizeof plan->context, "%s", o->context ? o->context : "default");
  if (!spec_name_valid(plan->context) || (o->context && strcmp(o->context, plan->context) != 0)) {
    json_decref(all);
    return err_set(err, ERR_INVALID, "invalid context name: %s", o->context);
  }
  memcpy(wanted, plan->context, sizeof wanted);
  for (unsigned n = 2; rc == 0 && (taken = json_object_get(contexts, plan->context)) && is_of_another_cluster(plan, taken); n++)
    if (o->node.free_ports)
      snprintf(plan->context, sizeof plan->context, "%.50s-%u", wanted, n);
    else
      rc = err_set(err, ERR_CONFLICT, "context %s already points to %.200s: choose another name with --context NAME", plan->context,
                   json_text_or_null(taken, "url"));
  json_decref(all);
  return rc;
}

static int make_master_key(const struct node_setup *node, struct err *err) {
  char path[PATH_MAX];
  int there = node_setup_exists(node->api_dir, "master.key", path, err);
  if (there)
    return there < 0 ? -1 : 0;
  uint8_t key[CRYPTO_KEY_LEN];
  char hex[2 * CRYPTO_KEY_LEN + 1];
  if (crypto_random(key, sizeof key, err) < 0)
    return -1;
  crypto_hex(key, sizeof key, hex);
  int rc = file_write(path, hex, sizeof hex - 1, 0400, err);
  crypto_wipe(key, sizeof key);
  crypto_wipe(hex, sizeof hex);
  return rc;
}

/* Creates the cluster's CA. The key is written first, so an existing certificate means that both exist. */
static int make_ca(const struct node_setup *node, struct err *err) {
  char cert_path[PATH_MAX], key_path[PATH_MAX];
  int there = node_setup_exists(node->key_dir, "ca.pem", cert_path, err);
  if (there)
    return there < 0 ? -1 : 0;
  if (node_setup_exists(node->api_dir, "ca.key", key_path, err) < 0)
    return -1;
  struct buf key = BUF_INIT(TLS_PEM_MAX), cert = BUF_INIT(TLS_PEM_MAX);
  int rc = tls_new_ca(node->cluster_id, &key, &cert, err) < 0 || file_write(key_path, key.data, key.len, 0400, err) < 0 ||
                   file_write(cert_path, cert.data, cert.len, 0444, err) < 0
               ? -1
               : 0;
  tls_wipe(&key);
  buf_free(&cert);
  return rc;
}

/* Creates the first token. The apiserver imports its hash when the store has no token; orcactl keeps the token itself. */
static int make_first_token(const struct plan *plan, bool use, struct err *err) {
  struct context context = {0};
  snprintf(context.name, sizeof context.name, "%s", plan->context);
  snprintf(context.node, sizeof context.node, "%s", plan->node.node_toml);
  snprintf(context.url, sizeof context.url, "http://%s:%u", node_api_address(plan->node.address), plan->node.ports[PORT_API]);
  char letters[TOKEN_LETTERS + 1], path[PATH_MAX], hex[65];
  uint8_t hash[32];
  if (crypto_random_id(letters, TOKEN_LETTERS, err) < 0 || node_setup_exists(plan->node.api_dir, "first-token", path, err) < 0)
    return -1;
  snprintf(context.token, sizeof context.token, "orca_%s", letters);
  crypto_wipe(letters, sizeof letters);
  crypto_sha256(context.token, strlen(context.token), hash);
  crypto_hex(hash, sizeof hash, hex);
  int rc = context_save(&context, use, err) < 0 || file_write(path, hex, 64, 0400, err) < 0 ? -1 : 0;
  context_free(&context);
  return rc;
}

static int read_ca_hash(const struct node_setup *node, char ret[65], struct err *err) {
  char path[PATH_MAX];
  struct buf pem = BUF_INIT(TLS_PEM_MAX);
  struct tls_certificate ca;
  int rc = node_setup_exists(node->key_dir, "ca.pem", path, err) < 0 || file_read(path, 0, &pem, err) < 0 ||
                   tls_certificate_read(buf_str(&pem), pem.len, &ca, err) < 0
               ? -1
               : 0;
  if (rc == 0)
    memcpy(ret, ca.sha256, sizeof ca.sha256);
  buf_free(&pem);
  return rc;
}

static int plan_cluster_id(const char *wanted, struct node_setup *node, struct err *err) {
  if (!wanted)
    return crypto_random_id(node->cluster_id, sizeof node->cluster_id - 1, err);
  if (strlen(wanted) != sizeof node->cluster_id - 1 || strspn(wanted, "abcdefghijklmnopqrstuvwxyz0123456789") != sizeof node->cluster_id - 1)
    return err_set(err, ERR_INVALID, "invalid cluster ID: %s", wanted);
  memcpy(node->cluster_id, wanted, sizeof node->cluster_id);
  return 0;
}

int init_run(const struct init_options *options, struct init_result *ret, struct err *err) {
  struct plan plan = {0};
  struct node_setup_master self = {0};
  if (node_setup_plan(&options->node, &plan.node, err) < 0 || plan_context(&plan, options, err) < 0 ||
      plan_cluster_id(options->cluster_id, &plan.node, err) < 0 || node_setup_make_keys(&plan.node, err) < 0 ||
      make_master_key(&plan.node, err) < 0 || make_ca(&plan.node, err) < 0 || make_first_token(&plan, options->use, err) < 0 ||
      read_ca_hash(&plan.node, ret->ca_hash, err) < 0 || node_setup_public_key(&plan.node, "apiserver", self.key, err) < 0 ||
      node_setup_public_key(&plan.node, "store", self.store_key, err) < 0)
    return -1;
  if (options->founds && node_setup_forget_state(&plan.node, err) < 0)
    return -1;
  memcpy(self.name, plan.node.name, sizeof self.name);
  memcpy(self.address, plan.node.address, sizeof self.address);
  if (node_setup_finish(&plan.node, &self, 1, err) < 0)
    return -1;
  memcpy(ret->node_toml, plan.node.node_toml, sizeof ret->node_toml);
  memcpy(ret->context, plan.context, sizeof ret->context);
  return 0;
}

static bool asks_only_for_address(const struct init_options *o) {
  const struct node_setup_options *node = &o->node;
  return !node->name && !node->root && !node->docker && !node->http_port && !node->https_port && !node->public_address && !o->context &&
         !o->cluster_id;
}

int init_find_installed(const struct init_options *options, struct init_result *ret, struct err *err) {
  struct node_setup node = {0};
  if (!asks_only_for_address(options) || geteuid() != 0 || access(LOCAL_SETUP_DONE, F_OK) < 0)
    return 0;
  if (node_setup_paths(&node, NULL, err) < 0)
    return -1;
  if (access(node.node_toml, F_OK) < 0)
    return 0;

  struct node_config config;
  struct spec_faults faults = {0};
  int rc = node_config_read(node.node_toml, &config, &faults, err);
  spec_faults_free(&faults);
  if (rc < 0)
    return -1;

  const char *address = options->node.address;
  if (address && strcmp(address, config.address) != 0)
    rc = err_set(err, ERR_CONFLICT,
                 "the installer has already created a cluster here, with the address %s. To change the address, run `orcactl node address %.45s`. "
                 "To log in, run `orcactl web`",
                 config.address, address);
  node_config_free(&config);
  if (rc < 0 || read_ca_hash(&node, ret->ca_hash, err) < 0)
    return -1;

  memcpy(ret->node_toml, node.node_toml, sizeof ret->node_toml);
  snprintf(ret->context, sizeof ret->context, "default");
  return 1;
}
