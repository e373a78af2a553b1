#include "orcactl/setup/node_address.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/spec/faults.h"
#include "common/spec/node_config.h"
#include "common/toml/toml.h"

#define FILE_NAME "node.toml"
#define TEXT_MAX ((size_t)1 << 20)

/* Where a string without escapes is in the text: between its quotes. */
struct place {
  size_t begin, end;
};

static int find(const char *text, size_t len, const struct toml_value *value, struct place *ret) {
  const char *at = text, *end = text + len;
  if (!value || value->type != TOML_STRING)
    return -1;
  for (uint32_t line = 1; at && line < value->line; line++) {
    at = memchr(at, '\n', (size_t)(end - at));
    at += at != NULL;
  }
  for (uint32_t column = 1; at && at < end && column < value->column; column++) /* in characters */
    do
      at++;
    while (at < end && ((unsigned char)*at & 0xc0) == 0x80);
  const char *close = at && at < end ? memchr(at + 1, *at, (size_t)(end - at - 1)) : NULL;
  if (!close || (size_t)(close - at - 1) != value->string.len)
    return -1;
  *ret = (struct place){(size_t)(at + 1 - text), (size_t)(close - text)};
  return 0;
}

static void splice(struct buf *text, struct place place, const char *with) {
  struct buf changed = BUF_INIT(TEXT_MAX);
  buf_add(&changed, text->data, place.begin);
  buf_add_str(&changed, with);
  buf_add(&changed, text->data + place.end, text->len - place.end);
  buf_free(text);
  *text = changed;
}

/* [node], or the master's table in `masters`; NULL: there is none. */
static const struct toml_value *table_of(struct toml_doc *doc, const char *master) {
  const struct toml_value *cluster = toml_get(toml_root(doc), "cluster"), *masters = cluster ? toml_get(cluster, "masters") : NULL;
  if (!master)
    return toml_get(toml_root(doc), "node");
  for (size_t i = 0; masters && masters->type == TOML_ARRAY && i < masters->array.count; i++) {
    const struct toml_value *name = toml_get(masters->array.items[i], "name");
    if (name && name->type == TOML_STRING && strcmp(name->string.data, master) == 0)
      return masters->array.items[i];
  }
  return NULL;
}

static void set_address(struct buf *text, const char *master, const char *address) {
  struct place place;
  struct toml_doc *doc = allocated(toml_parse(buf_str(text), text->len, NULL, NULL));
  const struct toml_value *table = table_of(doc, master);
  if (table && find(buf_str(text), text->len, toml_get(table, "address"), &place) == 0)
    splice(text, place, address);
  toml_free(doc);
}

/* With its line end. */
static struct place line_of(const char *text, const struct toml_value *value) {
  struct place line = {0, 0};
  for (uint32_t number = 0; number < value->line; number++) {
    line.begin = line.end;
    line.end += strcspn(text + line.end, "\n");
    line.end += text[line.end] != 0;
  }
  return line;
}

/* Replaces the line of a key of [node], or adds one after that of `address`. */
static void set_line(struct buf *text, const char *key, const char *line) {
  struct toml_doc *doc = allocated(toml_parse(buf_str(text), text->len, NULL, NULL));
  const struct toml_value *node = table_of(doc, NULL), *old = node ? toml_get(node, key) : NULL, *address = node ? toml_get(node, "address") : NULL;
  if (old || address) {
    struct place place = line_of(buf_str(text), old ? old : address);
    splice(text, (struct place){old ? place.begin : place.end, place.end}, line);
  }
  toml_free(doc);
}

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

static void edit(struct buf *text, const struct node_config *config, const struct node_address *change) {
  char line[128] = "";
  set_address(text, change->master ? change->master : config->name, change->address);
  if (change->master)
    return;
  set_address(text, NULL, change->address);
  if (*change->public_address)
    snprintf(line, sizeof line, "public_address = \"%.80s\"\n", change->public_address);
  if (strcmp(config->public_address, change->public_address) != 0)
    set_line(text, "public_address", line);
  if (config->behind_nat != change->behind_nat)
    set_line(text, "behind_nat", change->behind_nat ? "behind_nat = true\n" : "");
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
    edit(&changed, &before, &wanted);
    if (buf_failed(&changed) || parse(buf_str(&changed), changed.len, &after, err) < 0 || !is_done(&after, &wanted) ||
        strcmp(after.name, before.name) != 0 || after.role != before.role)
      rc = err_set(err, ERR_INVALID, "`address` is not a plain string on a line of its own in [node], or in `masters`: write address = \"%s\" there",
                   wanted.address);
    else if (buf_add(ret, changed.data, changed.len) < 0)
      rc = err_set(err, ERR_MEMORY, "no memory");
  }
  node_config_free(&before);
  node_config_free(&after);
  buf_free(&changed);
  return rc;
}
