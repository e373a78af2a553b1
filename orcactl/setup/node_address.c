#include "orcactl/setup/node_address.h"

#include <stdio.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/spec/faults.h"
#include "common/spec/node_config.h"
#include "common/toml/toml_edit.h"

#define FILE_NAME "node.toml"
#define TEXT_MAX ((size_t)1 << 20)

static const char *address_of_master(const struct node_config *config, const char *name) {
  for (size_t i = 0; i < config->master_count; i++)
    if (strcmp(config->masters[i].name, name) == 0)
      return config->masters[i].address;
  return NULL;
}

/* A master that has joined after this node is not in its file. */
static bool is_done(const struct node_config *config, const struct node_address *change) {
  const char *listed = address_of_master(config, change->master ? change->master : config->name);
  if (listed && strcmp(listed, change->address) != 0)
    return false;
  return change->master || (strcmp(config->address, change->address) == 0 && config->behind_nat == change->behind_nat &&
                            strcmp(config->public_address, change->public_address) == 0);
}

static int edit(struct buf *text, const struct node_config *config, const struct node_address *change, struct err *err) {
  AUTO(toml_freep) struct toml_doc *values = toml_doc_new();
  const struct toml_value *address = toml_new_string(values, change->address, strlen(change->address));
  const char *master = change->master ? change->master : config->name;

  for (size_t i = 0; i < config->master_count; i++) {
    char index[24];
    snprintf(index, sizeof index, "%zu", i);
    if (strcmp(config->masters[i].name, master) == 0 && toml_edit_set(text, TOML_PATH("cluster", "masters", index, "address"), address, err) < 0)
      return -1;
  }
  if (change->master)
    return 0;

  if (toml_edit_set(text, TOML_PATH("node", "address"), address, err) < 0)
    return -1;

  const struct toml_value *public_address = toml_new_string(values, change->public_address, strlen(change->public_address));
  if (toml_edit_set(text, TOML_PATH("node", "public_address"), *change->public_address ? public_address : NULL, err) < 0)
    return -1;

  return toml_edit_set(text, TOML_PATH("node", "behind_nat"), change->behind_nat ? toml_new_bool(values, true) : NULL, err);
}

static int parse(const char *text, size_t len, struct node_config *ret, struct err *err) {
  struct spec_faults faults = {0};
  int rc = node_config_parse(FILE_NAME, text, len, ret, &faults, err);
  spec_faults_free(&faults);
  return rc;
}

int node_address_change(const char *text, size_t len, const struct node_address *change, struct buf *ret, struct err *err) {
  struct node_config before, after = {0};
  struct node_address wanted = *change;
  struct buf changed = BUF_INIT(TEXT_MAX);
  if (parse(text, len, &before, err) < 0)
    return -1;
  if (!wanted.public_address)
    wanted.public_address = before.public_address;
  if (strcmp(wanted.public_address, wanted.address) == 0)
    wanted.public_address = "";
  int rc = !is_done(&before, &wanted);
  if (rc) {
    buf_add(&changed, text, len);
    if (edit(&changed, &before, &wanted, err) < 0 || parse(buf_str(&changed), changed.len, &after, err) < 0 || !is_done(&after, &wanted) ||
        strcmp(after.name, before.name) != 0 || after.role != before.role)
      rc = err_set(err, ERR_INVALID, "the file cannot be changed automatically: set address = \"%s\" in [node] and in `masters`", wanted.address);
    else if (buf_add(ret, changed.data, changed.len) < 0)
      rc = err_set(err, ERR_MEMORY, "out of memory");
  }
  node_config_free(&before);
  node_config_free(&after);
  buf_free(&changed);
  return rc;
}
