/* ${NAME}, ${NAME:-default}, ${NAME:?message}, ${NAME:+other}, $NAME and $$, as Docker Compose reads them. */
#include <string.h>

#include "common/json.h"
#include "orcactl/import/importer.h"

#define DEPTH_MAX 16
#define TEXT_MAX ((size_t)1 << 20)

struct filler {
  struct importer *im;
  const struct tree_node *at; /* the text that is being filled in */
  const char *p;
  unsigned depth;
};

static int refuse(const struct filler *f, const char *why) {
  return err_set(f->im->err, ERR_INVALID, "%s:%u: %s", f->at->file ? f->at->file->name : "", f->at->line, why);
}

const char *variables_value(const struct importer *im, const char *name) {
  const char *value = im->source->variable(im->source->arg, name);
  return value ? value : json_text_or_null(im->dotenv, name);
}

static size_t name_length(const char *p) {
  size_t len = strspn(p, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_0123456789");
  return *p >= '0' && *p <= '9' ? 0 : len;
}

static void mark(struct buf *out, char kind, const char *name) {
  buf_add_byte(out, (uint8_t)kind);
  buf_add_str(out, name);
  buf_add_byte(out, MARK_END);
}

static void note_unset(const struct filler *f, const char *name) {
  import_note(f->im, f->at, "", name, "this variable is not set, so nothing stands in its place",
              "set it, or write its value into the .env file, and import again");
}

/* op: what stands behind the name, "" or one of - ? + with or without a colon; word: what follows it, filled in. */
static void add_variable(const struct filler *f, const char *name, const char *op, const char *word, struct buf *out) {
  const char *value = variables_value(f->im, name);
  char kind = op[*op == ':'];
  bool there = value && (*op != ':' || *value);
  if (kind == '+') {
    buf_add_str(out, there ? word : "");
  } else if (!there && kind == '-' && strpbrk(word, "\1\2")) {
    buf_add_str(out, word); /* another variable's value */
  } else if (secret_by_name(name)) {
    const char *secret = there ? value : kind == '-' ? word : NULL;
    if (secret && !*secret)
      return;
    secret_keep(f->im, "", name, secret);
    mark(out, MARK_SECRET, name);
  } else if (there || kind == '-') {
    buf_add_str(out, there ? value : word);
  } else if (kind == '?') {
    mark(out, MARK_ENV, name);
    import_note(f->im, f->at, "", name, "this variable is required, and not set", "set it in the environment of `orcactl deploy`");
  } else if (!value) {
    note_unset(f, name);
  }
}

static int expand(struct filler *f, bool inside, struct buf *out);

static int expand_braces(struct filler *f, struct buf *out) {
  size_t len = name_length(f->p);
  const char *name = tree_copy(&f->im->tree, f->p, len);
  f->p += len;
  char op[3] = "";
  size_t colon = *f->p == ':';
  struct buf word = BUF_INIT(TEXT_MAX);
  int rc = 0;
  if (!len || (*f->p != '}' && (!f->p[colon] || !strchr("-?+", f->p[colon]))))
    return refuse(f, "a variable must be written ${NAME} or ${NAME:-default}; for a $ itself, write $$");
  if (*f->p != '}') {
    memcpy(op, f->p, colon + 1);
    f->p += colon + 1;
    rc = ++f->depth > DEPTH_MAX ? refuse(f, "variables are nested too deeply") : expand(f, true, &word);
    f->depth--;
  }
  if (rc == 0 && *f->p != '}')
    rc = refuse(f, "the } of a variable is missing; for a $ itself, write $$");
  if (rc == 0) {
    f->p++;
    add_variable(f, name, op, buf_str(&word), out);
  }
  buf_free(&word);
  return rc;
}

static int expand(struct filler *f, bool inside, struct buf *out) {
  while (*f->p && !(inside && *f->p == '}')) {
    if (*f->p != '$') {
      buf_add_byte(out, (uint8_t)*f->p++);
      continue;
    }
    f->p++;
    size_t len = name_length(f->p);
    if (*f->p == '$') {
      buf_add_byte(out, (uint8_t)*f->p++);
    } else if (*f->p == '{') {
      f->p++;
      if (expand_braces(f, out) < 0)
        return -1;
    } else if (len) {
      add_variable(f, tree_copy(&f->im->tree, f->p, len), "", "", out);
      f->p += len;
    } else {
      return refuse(f, "a single $ has no meaning here: write $$ for a $ itself");
    }
  }
  return buf_failed(out) ? refuse(f, "this text is too long once its variables are filled in") : 0;
}

static const struct tree_node *fill_text(struct importer *im, const struct tree_node *node) {
  if (!strchr(node->text, '$'))
    return node;
  struct filler f = {.im = im, .at = node, .p = node->text};
  struct buf out = BUF_INIT(TEXT_MAX);
  int rc = expand(&f, false, &out);
  struct tree_node *filled = rc == 0 ? tree_new_text(&im->tree, node, tree_copy(&im->tree, buf_str(&out), out.len)) : NULL;
  buf_free(&out);
  return filled;
}

const struct tree_node *variables_fill(struct importer *im, const struct tree_node *node) {
  if (!node || node->type == TREE_NULL)
    return node;
  if (node->type == TREE_TEXT)
    return fill_text(im, node);
  struct tree_node *copy = tree_new(&im->tree, node->type, node);
  for (size_t i = 0; copy && i < node->count; i++) {
    const struct tree_node *value = variables_fill(im, node->entries[i].value);
    if (!value)
      return NULL;
    if (node->type == TREE_LIST)
      tree_add(&im->tree, copy, value);
    else
      tree_set(&im->tree, copy, node->entries[i].key, value);
  }
  return copy;
}
