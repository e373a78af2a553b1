#include "orcactl/databases/file_attachment.h"

#include <stdio.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/toml/toml_edit.h"

struct place {
  const char *array; /* "service" or "job" */
  size_t index;
  const struct toml_value *table;
  const char *env; /* the file's spelling of that key */
};

static const char *string_of(const struct toml_value *table, const char *key) {
  const struct toml_value *value = table->type == TOML_TABLE ? toml_get(table, key) : NULL;
  return value && value->type == TOML_STRING ? value->string.data : "";
}

static bool find(const struct toml_value *root, const char *name, struct place *ret) {
  static const char *const arrays[] = {"service", "job"};
  for (size_t k = 0; k < sizeof arrays / sizeof *arrays; k++) {
    const struct toml_value *list = toml_get(root, arrays[k]);
    for (size_t i = 0; list && list->type == TOML_ARRAY && i < list->array.count; i++) {
      const struct toml_value *table = list->array.items[i];
      if (*name && strcmp(string_of(table, "name"), name) == 0) {
        *ret = (struct place){arrays[k], i, table, toml_get(table, "environment") ? "environment" : "env"};
        return true;
      }
    }
  }
  return false;
}

static int find_target(const struct toml_value *root, const struct file_attachment *attachment, const char *name, struct place *ret,
                       struct err *err) {
  if (!find(root, name, ret))
    return err_set(err, ERR_NOT_FOUND,
                   "services/%s/service.toml does not define %.64s: nothing was written; omit --attach, and run `orcactl db attach` after the deploy",
                   attachment->project, name);

  const struct toml_value *env = toml_get(ret->table, ret->env);
  if (env && env->type == TOML_TABLE && toml_get(env, attachment->variable))
    return err_set(err, ERR_CONFLICT, "%s already has the variable %s: nothing was written; choose another name with --variable", name,
                   attachment->variable);
  return 0;
}

int file_attachment_apply(const struct file_attachment *attachment, struct buf *text, struct err *err) {
  AUTO(toml_freep) struct toml_doc *doc = toml_parse(buf_str(text), text->len, NULL, NULL);
  struct place place;
  if (find_target(toml_root(doc), attachment, attachment->service, &place, err) < 0)
    return -1;

  const char *parent = string_of(place.table, "inherit");
  if (*parent && find_target(toml_root(doc), attachment, parent, &place, err) < 0)
    return -1;

  char index[24];
  snprintf(index, sizeof index, "%zu", place.index);
  const struct toml_value *url = toml_new_string(doc, attachment->url, strlen(attachment->url));
  return toml_edit_set(text, TOML_PATH(place.array, index, place.env, attachment->variable), url, err);
}
