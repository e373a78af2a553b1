/* `environment`: what looks like a secret is kept apart. */
#include <string.h>

#include "common/json.h"
#include "orcactl/import/importer.h"
#include "orcactl/import/merge.h"

/* The text with the values of its secrets, which then is a secret itself. */
static const char *with_values(struct importer *im, const char *text) {
  struct buf out = BUF_INIT((size_t)1 << 20);
  while (*text) {
    size_t len = strcspn(text, "\1");
    buf_add(&out, text, len);
    text += len;
    if (!*text)
      break;
    len = strcspn(text + 1, "\3");
    const char *value = json_text_or_null(im->out->secrets, tree_copy(&im->tree, text + 1, len));
    buf_add_str(&out, value ? value : "");
    text += len + 2;
  }
  const char *copy = tree_copy(&im->tree, buf_str(&out), out.len);
  buf_free(&out);
  return copy;
}

void map_environment(const struct mapping *m) {
  struct importer *im = m->im;
  const struct tree_node *environment = as_map(&im->tree, tree_get(m->service, "environment"), '=');
  for (size_t i = 0; environment && environment->type == TREE_MAP && i < environment->count; i++) {
    const char *name = environment->entries[i].key;
    const struct tree_node *value = environment->entries[i].value;
    const char *text = value->type == TREE_NULL ? variables_value(im, name) : tree_text(value);
    if (!text)
      continue;
    bool joined = strstr(text, "$\1") != NULL; /* $ and a reference behind it would be read as an escaped one */
    if (joined)
      text = with_values(im, text);
    if (joined || (!strpbrk(text, "\1\2") && secret_by_value(name, text)))
      json_object_set_new(table(m, "env"), name, json_sprintf("${secrets.%s}", secret_keep(im, m->name, name, text)));
    else
      json_object_set_new(table(m, "env"), name, env_text(m, text));
  }
}
