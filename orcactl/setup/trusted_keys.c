#include "orcactl/setup/trusted_keys.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "common/daemon/masters.h"
#include "common/file.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "common/spec/spec_table.h"
#include "common/tls/cert.h"

#define NODE_TOML_MAX ((size_t)1 << 20)

static bool is_key(const char *text) {
  return *text && !spec_check_curve_key(text);
}

/* All keys have one length, and no character that TOML escapes. */
static void replace_key(struct buf *text, const char *old, const char *now) {
  if (!is_key(old) || !is_key(now))
    return;
  uint8_t *end = text->data + text->len;
  for (uint8_t *at = text->data; (at = memmem(at, (size_t)(end - at), old, BUS_KEY_LEN)); at += BUS_KEY_LEN)
    memcpy(at, now, BUS_KEY_LEN);
}

static int write_node_toml(const char *path, struct buf *text, const struct node_config *node, const json_t *keys, struct err *err) {
  bool changed = false;
  json_each(now, json_object_get(keys, "masters")) for (size_t i = 0; i < node->master_count; i++) {
    const struct node_master *old = &node->masters[i];
    if (strcmp(old->name, json_text(now, "name")) != 0)
      continue;
    changed |= strcmp(old->key, json_text(now, "key")) != 0 || (*old->store_key && strcmp(old->store_key, json_text(now, "store_key")) != 0);
    replace_key(text, old->key, json_text(now, "key"));
    replace_key(text, old->store_key, json_text(now, "store_key"));
  }
  return changed ? file_write(path, text->data, text->len, 0644, err) : 0;
}

static int write_ca(const struct node_config *node, const char *pem, struct err *err) {
  char path[PATH_MAX];
  struct tls_certificate ca;
  if (snprintf(path, sizeof path, "%s/ca.pem", node->key_dir) >= (int)sizeof path)
    return err_set(err, ERR_INVALID, "key_dir is too long");
  if (tls_certificate_read(pem, strlen(pem), &ca, err) < 0)
    return err_context(err, "invalid CA in the master's response");
  return file_write(path, pem, strlen(pem), 0444, err);
}

int trusted_keys_write(const char *node_toml, const json_t *keys, struct err *err) {
  struct buf text = BUF_INIT(NODE_TOML_MAX);
  struct spec_faults faults = {0};
  struct node_config node = {0};
  int rc = file_read(node_toml, 0, &text, err) < 0 ? -1 : node_config_parse(node_toml, buf_str(&text), text.len, &node, &faults, err);
  if (rc == 0 && strcmp(node.cluster_id, json_text(keys, "cluster_id")) != 0)
    rc = err_set(err, ERR_CONFLICT, "this node does not belong to the current context's cluster: use --context, or run `orcactl login`");
  if (rc == 0)
    rc = write_ca(&node, json_text(keys, "ca_pem"), err) < 0 ? -1 : write_node_toml(node_toml, &text, &node, keys, err);
  node_config_free(&node);
  spec_faults_free(&faults);
  buf_free(&text);
  return rc;
}

static int read_list(const json_t *keys, struct master_list *ret, struct err *err) {
  *ret = (struct master_list){0};
  json_each(m, json_object_get(
                   keys, "masters")) if (!spec_name_valid(json_text(m, "name")) || spec_check_host(json_text(m, "address")) ||
                                         !is_key(json_text(m, "key")) || spec_check_curve_key(json_text(m, "next_key")) ||
                                         !master_list_add_with_next(
                                             ret, json_text(m, "name"), json_text(m, "address"), json_text(m, "key"),
                                             json_text(m, "next_key"))) return err_set(err, ERR_INVALID,
                                                                                       "the master's response has an invalid name, address or key");
  return ret->count ? 0 : err_set(err, ERR_INVALID, "the master's response lists no masters");
}

int trusted_keys_write_lists(const struct node_config *node, const json_t *keys, struct err *err) {
  static const char *const daemons[] = {"agent", "proxy"};
  struct master_list list;
  if (read_list(keys, &list, err) < 0)
    return -1;
  for (size_t i = 0; i < sizeof daemons / sizeof *daemons; i++) {
    char path[PATH_MAX];
    if (snprintf(path, sizeof path, "%s/%s/" MASTERS_FILE, node->state_dir, daemons[i]) >= (int)sizeof path)
      return err_set(err, ERR_INVALID, "state_dir is too long");
    if (master_list_give(path, &list, err) < 0 && err->sys_errno != ENOENT) /* a daemon without a folder reads node.toml */
      return -1;
  }
  return 0;
}
