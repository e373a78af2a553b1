#include "common/daemon/masters.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/buf.h"
#include "common/file.h"

int masters_endpoint(const char *address, uint16_t port, char out[MASTERS_ENDPOINT_MAX], struct err *err) {
  int n = snprintf(out, MASTERS_ENDPOINT_MAX, strchr(address, ':') ? "tcp://[%s]:%u" : "tcp://%s:%u", address, port);
  return n < MASTERS_ENDPOINT_MAX ? 0 : err_set(err, ERR_INVALID, "node.toml: the address %.40s… is too long", address);
}

static int add(struct masters *m, const char *address, uint16_t port, const char *key, struct err *err) {
  if (masters_endpoint(address, port, m->endpoints[m->count], err) < 0)
    return -1;
  m->list[m->count] = (struct bus_address){.endpoint = m->endpoints[m->count], .server_key = key};
  m->count++;
  return 0;
}

static void begin(const struct node_config *config, struct masters *m) {
  *m = (struct masters){.list = xcalloc(config->master_count + 1, sizeof *m->list),
                        .endpoints = xcalloc(config->master_count + 1, sizeof *m->endpoints)};
}

/* `configured`, if key_dir has no key of this daemon. */
static const char *own_key(const struct node_config *config, const char *daemon, const char *configured, struct masters *m) {
  char key[BUS_KEY_LEN + 1];
  struct err err;
  if (!m->own_key && config->key_dir && bus_key_public(config->key_dir, daemon, key, &err) == 0)
    m->own_key = xstrdup(key);
  return m->own_key ? m->own_key : configured;
}

int masters_gateways(const struct node_config *config, struct masters *ret, struct err *err) {
  int rc = 0;
  begin(config, ret);
  for (int own = 1; own >= 0 && rc == 0 && !ret->count; own--)
    for (size_t i = 0; i < config->master_count && rc == 0; i++) {
      const struct node_master *m = &config->masters[i];
      if ((strcmp(m->name, config->name) == 0) == own)
        rc = add(ret, node_connect_address(config, m->address), config->port_gateway, own ? own_key(config, "apiserver", m->key, ret) : m->key, err);
    }
  if (rc < 0)
    masters_free(ret);
  return rc;
}

int masters_stores(const struct node_config *config, struct masters *ret, struct err *err) {
  int rc = 0;
  begin(config, ret);
  for (int own = 1; own >= 0 && rc == 0 && !ret->count; own--)
    for (size_t i = 0; i < config->master_count && rc == 0; i++) {
      const struct node_master *m = &config->masters[i];
      if ((strcmp(m->name, config->name) == 0) == own && *m->store_key)
        rc = add(ret, node_connect_address(config, m->address), config->port_store, own ? own_key(config, "store", m->store_key, ret) : m->store_key,
                 err);
    }
  if (rc == 0 && !ret->count)
    rc = err_set(err, ERR_INVALID, "node.toml lists no master with a store_key: run this on a master");
  if (rc < 0)
    masters_free(ret);
  return rc;
}

void masters_free(struct masters *m) {
  free(m->list);
  free(m->endpoints);
  free(m->own_key);
  *m = (struct masters){0};
}

/* ---- the list that the masters send ---- */

static bool is_word(const char *text, size_t size) {
  size_t len = strlen(text);
  return len && len < size && !strpbrk(text, " \t\r\n");
}

bool master_list_add(struct master_list *m, const char *name, const char *address, const char *key) {
  return master_list_add_with_next(m, name, address, key, "");
}

bool master_list_add_with_next(struct master_list *m, const char *name, const char *address, const char *key, const char *next_key) {
  struct master_entry *new = &m->list[m->count];
  if (m->count == MASTERS_MAX || !is_word(name, sizeof new->name) || !is_word(address, sizeof new->address) || !is_word(key, sizeof new->key) ||
      strlen(key) != BUS_KEY_LEN || master_list_get(m, name) ||
      (*next_key && (!is_word(next_key, sizeof new->next_key) || strlen(next_key) != BUS_KEY_LEN)))
    return false;
  snprintf(new->next_key, sizeof new->next_key, "%s", next_key);
  snprintf(new->name, sizeof new->name, "%s", name);
  snprintf(new->address, sizeof new->address, "%s", address);
  snprintf(new->key, sizeof new->key, "%s", key);
  m->count++;
  return true;
}

const struct master_entry *master_list_get(const struct master_list *m, const char *name) {
  for (size_t i = 0; i < m->count; i++)
    if (strcmp(m->list[i].name, name) == 0)
      return &m->list[i];
  return NULL;
}

bool master_entry_equal(const struct master_entry *a, const struct master_entry *b) {
  return strcmp(a->name, b->name) == 0 && strcmp(a->address, b->address) == 0 && strcmp(a->key, b->key) == 0 && strcmp(a->next_key, b->next_key) == 0;
}

bool master_list_equal(const struct master_list *a, const struct master_list *b) {
  for (size_t i = 0; i < a->count; i++) {
    const struct master_entry *other = master_list_get(b, a->list[i].name);
    if (!other || !master_entry_equal(other, &a->list[i]))
      return false;
  }
  return a->count == b->count;
}

int master_list_read(const char *path, struct master_list *ret, struct err *err) {
  char line[sizeof(struct master_entry) + 8];
  FILE *file = fopen(path, "re");
  *ret = (struct master_list){0};
  if (!file)
    return err_errno(err, errno, "%s", path);
  int rc = 0;
  while (rc == 0 && fgets(line, sizeof line, file)) {
    char *rest = NULL, *name = strtok_r(line, " \n", &rest), *address = strtok_r(NULL, " \n", &rest), *key = strtok_r(NULL, " \n", &rest);
    const char *next_key = strtok_r(NULL, " \n", &rest);
    if (!key || !master_list_add_with_next(ret, name, address, key, next_key ? next_key : ""))
      rc = err_set(err, ERR_CORRUPT, "%s, line %zu: expected a master's name, address and key", path, ret->count + 1);
  }
  if (rc == 0 && ferror(file))
    rc = err_set(err, ERR_INTERNAL, "cannot read %s", path);
  fclose(file);
  return rc;
}

static int write_list(const char *path, const struct master_list *m, mode_t mode, struct err *err) {
  struct buf text = BUF_INIT(sizeof *m + MASTERS_MAX * 4);
  for (size_t i = 0; i < m->count; i++)
    buf_printf(&text, "%s %s %s%s%s\n", m->list[i].name, m->list[i].address, m->list[i].key, *m->list[i].next_key ? " " : "", m->list[i].next_key);
  int rc = buf_failed(&text) ? err_set(err, ERR_MEMORY, "out of memory while writing %s", path) : file_write(path, text.data, text.len, mode, err);
  buf_free(&text);
  return rc;
}

int master_list_write(const char *path, const struct master_list *m, struct err *err) {
  return write_list(path, m, 0600, err);
}

int master_list_give(const char *path, const struct master_list *m, struct err *err) {
  return write_list(path, m, 0644, err);
}
