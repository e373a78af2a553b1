/* $NAME, ${NAME}, ${NAME:-default}, ${NAME:?message}, ${NAME:+other}, each also without the colon, and $$. */
#include <string.h>

#include "common/compose/reader.h"
#include "common/json.h"

#define DEPTH_MAX 16

/* The first keys on the path to a node, such as services, web, environment and DB_URL. */
struct location {
  const char *keys[4];
  size_t depth;
};

struct filler {
  struct location location;
  struct compose *c;
  const struct scope *scope;
  const struct tree_node *at;
  struct buf out;
  const char *outer; /* the variable whose default is being expanded */
  const struct variable_use *first, **last;
};

static struct variable_use *new_use(struct compose *c, const char *name, enum variable_state state, size_t start, size_t len) {
  struct variable_use *use = tree_alloc(c->tree, sizeof *use);
  *use = (struct variable_use){.name = name, .state = state, .start = start, .len = len};
  return use;
}

static const char *value_of(const struct compose *c, const struct scope *scope, const char *name) {
  if (c->name && strcmp(name, "COMPOSE_PROJECT_NAME") == 0)
    return c->name;
  const char *value = json_text_or_null(c->input->environment, name);
  value = value ? value : tree_get_text(c->variables, name);
  value = value || !scope ? value : tree_get_text(scope->first, name);
  return value || !scope ? value : tree_get_text(scope->second, name);
}

const char *compose_value(const struct compose *c, const char *name) {
  return value_of(c, NULL, name);
}

const struct tree_node *variables_find(struct compose *c, const struct scope *scope, const struct tree_node *at, const char *name) {
  enum variable_state state = VARIABLE_SET;
  const char *value = value_of(c, scope, name);
  if (!value && c->missing)
    value = c->missing(c, name, false, &state);
  if (!value)
    return NULL;
  struct tree_node *node = tree_new_text(c->tree, at, value);
  struct variable_use *use = new_use(c, name, state, 0, strlen(value));
  use->inherited = true;
  node->uses = use;
  return node;
}

const struct tree_node *compose_variable(struct compose *c, const struct tree_node *at, const char *name) {
  return variables_find(c, NULL, at, name);
}

struct tree_node *text_part(struct compose *c, const struct tree_node *text, size_t start, size_t len) {
  struct tree_node *part = tree_new_text(c->tree, text, tree_copy(c->tree, text->text + start, len));
  const struct variable_use **last = &part->uses;
  for (const struct variable_use *use = text->uses; use; use = use->next)
    if (use->start >= start && use->start + use->len <= start + len) {
      struct variable_use *copy = new_use(c, use->name, use->state, use->start - start, use->len);
      copy->outer = use->outer;
      *last = copy;
      last = &copy->next;
    }
  return part;
}

/* ---- one text ---- */

static int refuse(const struct filler *f, const char *why) {
  compose_refuse(f->c, f->at, "%s", why);
  return -1;
}

/* The variable stands in the output from `start` on. */
static void add_use(struct filler *f, const char *name, enum variable_state state, size_t start) {
  struct variable_use *use = new_use(f->c, name, state, start, f->out.len - start);
  use->outer = f->outer;
  *f->last = use;
  f->last = &use->next;
}

static void add_value(struct filler *f, const char *name, const char *value, enum variable_state state) {
  size_t start = f->out.len;
  buf_add_str(&f->out, value);
  add_use(f, name, state, start);
}

static size_t name_length(const char *p, const char *end) {
  size_t len = strspn(p, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_0123456789");
  return *p >= '0' && *p <= '9' ? 0 : len < (size_t)(end - p) ? len : (size_t)(end - p);
}

/* message: of ${NAME:?message}; NULL: the variable may be unset. */
static int add_missing(struct filler *f, const char *name, const char *message) {
  struct compose *c = f->c;
  if (c->standalone) /* the name may be the rest of a password */
    return refuse(f, "the value refers to a variable that no earlier line sets: set it, or use single quotes for a literal $");

  enum variable_state state = VARIABLE_UNSET;
  const char *value = c->missing ? c->missing(c, name, message != NULL, &state) : NULL;
  if (!value && message && state != VARIABLE_REQUIRED)
    return refuse(f, tree_printf(c->tree, "required variable %.100s has no value: set it in the environment or in .env%s%.200s%s", name,
                                 *message ? " (" : "", message, *message ? ")" : ""));
  add_value(f, name, value ? value : "", state);
  if (!value && !tree_get(c->unset, name))
    tree_set(c->tree, c->unset, name, tree_new_text(c->tree, f->at, message ? "required" : ""));
  return 0;
}

static int expand(struct filler *f, const char *p, const char *end, unsigned depth);

/* The } that closes the { at `open`: braces nest within a line. Where they don't balance, it is the line's last one. NULL: there is none. */
static const char *closing_brace(const char *open, const char *end) {
  const char *last = NULL;
  unsigned depth = 0;
  for (const char *p = open; p < end && *p != '\n'; p++) {
    if (*p == '}' && (last = p, --depth == 0))
      return p;
    if (*p == '{') {
      depth++;
      if (p + 1 < end && p[1] == '}') /* like Compose, which skips the character after a { */
        last = p + 1;
      p += p + 1 < end && p[1] != '\n';
    }
  }
  return last;
}

static bool key_is(const struct location *location, size_t level, const char *key) {
  return location->keys[level] && strcmp(location->keys[level], key) == 0;
}

static void record(struct compose *c, struct tree_node **map, const char *key, const char *value) {
  if (!*map)
    *map = tree_new(c->tree, TREE_MAP, NULL);
  if (!tree_get(*map, key))
    tree_set_text(c->tree, *map, key, value);
}

/* The part of a service that the text can affect. */
static const char *affected_part(const struct filler *f) {
  const struct location *at = &f->location;
  if (key_is(at, 0, "configs") || key_is(at, 2, "healthcheck"))
    return "other";
  if (key_is(at, 2, "command") || key_is(at, 2, "entrypoint"))
    return "command";
  if (key_is(at, 2, "image") || key_is(at, 2, "ports") || key_is(at, 2, "volumes"))
    return at->keys[2];
  if (!key_is(at, 0, "services") || !key_is(at, 2, "environment"))
    return "*";

  const char *entry = at->keys[3] ? at->keys[3] : f->at->text;
  size_t len = strcspn(entry, "=$");
  return entry[len] == '$' ? "*" : tree_printf(f->c->tree, "env.%.*s", (int)len, entry);
}

static void record_undefined(const struct filler *f, const char *name) {
  const struct location *at = &f->location;
  if (at->keys[0] && strncmp(at->keys[0], "x-", 2) == 0 && !key_is(at, 0, "x-orca")) /* an anchor counts where it is used */
    return;

  const char *service = key_is(at, 0, "services") && at->keys[1] ? at->keys[1] : "*";
  record(f->c, &f->c->undefined, tree_printf(f->c->tree, "%s %s %s", service, affected_part(f), name), service);
}

/* What stands between the braces. */
static int expand_braces(struct filler *f, const char *p, const char *end, unsigned depth) {
  size_t len = name_length(p, end), start = f->out.len;
  bool colon = p + len < end && p[len] == ':';
  const char *name = tree_copy(f->c->tree, p, len), *op = p + len + colon, *value = value_of(f->c, f->scope, name);
  if (f->c->standalone && p + len < end && p[len] == '.' && strcmp(name, "secrets") == 0) {
    buf_printf(&f->out, "${%.*s}", (int)(end - p), p);
    return 0;
  }
  if (!f->c->standalone && p + len < end && p[len] == '.' && (strcmp(name, "secrets") == 0 || strcmp(name, "env") == 0))
    return refuse(f, "Compose interpolates ${…}: to reference an orca secret in x-orca, use $${secrets.NAME}");
  if (!len || (p + len < end && (op >= end || !strchr("-?+", *op))))
    return refuse(f, "invalid interpolation: use ${NAME} or ${NAME:-default}, or $$ for a literal $");
  if (!value)
    record_undefined(f, name);

  bool is_set = value && (!colon || *value);
  const struct variable_use *const *before = f->last;
  if (p + len < end && *op == '+')
    return is_set ? expand(f, op + 1, end, depth + 1) : 0;
  if (is_set) {
    add_value(f, name, value, VARIABLE_SET);
    return 0;
  }
  if (p + len == end || *op == '?')
    return add_missing(f, name, p + len == end ? NULL : tree_copy(f->c->tree, op + 1, (size_t)(end - op) - 1));

  const char *outer = f->outer;
  f->outer = outer ? outer : name;
  if (expand(f, op + 1, end, depth + 1) < 0)
    return -1;
  f->outer = outer;

  bool explicitly_empty = value && f->out.len == start;
  if (f->last == before) /* else the default is made of other variables */
    add_use(f, name, explicitly_empty ? VARIABLE_SET : VARIABLE_DEFAULT, start);
  return 0;
}

static int expand(struct filler *f, const char *p, const char *end, unsigned depth) {
  if (depth > DEPTH_MAX)
    return refuse(f, "variables are nested too deeply");
  while (p < end && !buf_failed(&f->out) && !f->c->tree->too_large) {
    size_t len = *p == '$' && p + 1 < end ? name_length(p + 1, end) : 0;
    if (len) {
      if (expand_braces(f, p + 1, p + 1 + len, depth) < 0)
        return -1;
      p += len + 1;
    } else if (*p == '$' && p + 1 < end && p[1] == '{') {
      const char *close = closing_brace(p + 1, end);
      if (!close)
        return refuse(f, "variable is missing its closing }: use $$ for a literal $");
      if (expand_braces(f, p + 2, close, depth) < 0)
        return -1;
      p = close + 1;
    } else {
      buf_add_byte(&f->out, (uint8_t)*p);
      p += *p == '$' && p + 1 < end && p[1] == '$' ? 2 : 1;
    }
  }
  if (f->c->tree->too_large)
    return refuse(f, COMPOSE_TOO_LARGE);
  return buf_failed(&f->out) ? refuse(f, "the value is too long after variable interpolation") : 0;
}

static const struct tree_node *fill_text(struct compose *c, const struct scope *scope, const struct tree_node *text, struct location location) {
  if (!strchr(text->text, '$'))
    return text;
  struct filler f = {.location = location, .c = c, .scope = scope, .at = text, .out = BUF_INIT(COMPOSE_TEXT_MAX), .last = &f.first};
  if (expand(&f, text->text, text->text + strlen(text->text), 0) < 0) {
    buf_wipe(&f.out);
    return NULL;
  }
  struct tree_node *filled = tree_new_text(c->tree, text, tree_take_buf(c->tree, &f.out));
  filled->tag = text->tag;
  filled->uses = f.first;
  return filled;
}

const struct tree_node *variables_fill_text(struct compose *c, const struct scope *scope, const struct tree_node *text) {
  return fill_text(c, scope, text, (struct location){0});
}

static struct location descend(struct location location, const char *key) {
  if (location.depth < sizeof location.keys / sizeof *location.keys)
    location.keys[location.depth++] = key;
  return location;
}

static const struct tree_node *fill_node(struct compose *c, const struct tree_node *node, struct location location) {
  if (node->tag == TREE_RESET || node->type == TREE_NULL)
    return node;
  if (node->type == TREE_TEXT)
    return fill_text(c, NULL, node, location);
  struct tree_node *copy = tree_new_like(c->tree, node);
  tree_each(e, node) {
    /* Coolify writes the `content` of a mount to a file as it is. */
    bool is_file = e->key && strcmp(e->key, "content") == 0 && tree_get(node, "target");
    struct location below = descend(location, e->key);
    const struct tree_node *value = is_file ? e->value : fill_node(c, e->value, below);
    if (!value)
      return NULL;

    if (key_is(&below, 2, "extends") && !key_is(&below, 3, "file") && value->type == TREE_TEXT)
      record(c, &c->extended, value->text, "");
    if (e->key)
      tree_set(c->tree, copy, e->key, value);
    else
      tree_add(c->tree, copy, value);
  }
  return copy;
}

const struct tree_node *variables_fill(struct compose *c, const struct tree_node *node) {
  return fill_node(c, node, (struct location){0});
}
