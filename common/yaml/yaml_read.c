#include "common/yaml/yaml_read.h"

#include <string.h>
#include <yaml.h>

#include "common/alloc.h"
#include "common/lookalike.h"

#define DEPTH_MAX 64

struct reader {
  yaml_parser_t parser;
  struct tree *tree;
  const struct tree_file *file;
  const char *text, *end;
  struct tree_node *anchors;
  size_t weight;
  struct err *err;
};

/* ---- faults ---- */

static struct tree_node *refuse(struct reader *r, const yaml_event_t *event, const char *why) {
  err_set(r->err, ERR_INVALID, "%s:%zu:%zu: %s", r->file->name, event->start_mark.line + 1, event->start_mark.column + 1, why);
  return NULL;
}

/* number: from 0. */
static const char *line_at(const struct reader *r, size_t number) {
  const char *line = r->text;
  for (const char *end; number-- && (end = memchr(line, '\n', (size_t)(r->end - line)));)
    line = end + 1;
  return line;
}

/* What looks right in an editor and is not: it stands where the line's structure is, before the value. NULL: nothing. */
static const char *unseen_cause(const struct reader *r, size_t number) {
  const char *p = line_at(r, number);
  for (; p < r->end && *p && strchr(" \t-", *p); p++)
    if (*p == '\t')
      return "a tab: indent YAML with spaces";
  for (bool in_value = false; p < r->end && *p != '\n' && *p != '\r' && *p != '#'; p++) {
    const char *found = lookalike_describe(p, r->end);
    if (found || (in_value && *p != ' ' && *p != '['))
      return found;
    in_value |= *p == ':';
  }
  return NULL;
}

static int syntax_fault(struct reader *r) {
  const yaml_parser_t *p = &r->parser;
  const char *problem = p->problem ? p->problem : "out of memory", *cause;
  size_t line = p->problem_mark.line;
  if (p->error == YAML_READER_ERROR) {
    line = 1;
    for (const char *at = r->text; at < r->end && at < r->text + p->problem_offset; at++)
      line += *at == '\n';
    return err_set(r->err, ERR_INVALID, "%s:%zu: %s: save the file as UTF-8", r->file->name, line, problem);
  }
  /* The parser often stumbles only on the line after the cause, or at the end of what began there. */
  const size_t suspects[] = {line, line ? line - 1 : 0, p->context ? p->context_mark.line : line};
  for (size_t i = 0; i < sizeof suspects / sizeof *suspects; i++)
    if ((cause = unseen_cause(r, suspects[i])))
      return err_set(r->err, ERR_INVALID, "%s:%zu: not valid YAML: this line has %s", r->file->name, suspects[i] + 1, cause);
  if (p->context && p->context_mark.line != line)
    return err_set(r->err, ERR_INVALID, "%s:%zu:%zu: not valid YAML: %s, %s that begins on line %zu", r->file->name, line + 1,
                   p->problem_mark.column + 1, problem, p->context, p->context_mark.line + 1);
  return err_set(r->err, ERR_INVALID, "%s:%zu:%zu: not valid YAML: %s", r->file->name, line + 1, p->problem_mark.column + 1, problem);
}

/* Another space than the plain one makes "key: value", "- item" or an indentation part of a text, and the file stays valid YAML. */
static const char *false_space(const char *text, size_t len, bool is_key) {
  size_t name = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-");
  const char *at = text[name] == ':' && name ? text + name + 1 : name == 1 && *text == '-' ? text + 1 : is_key ? text + name : NULL;
  const char *found = at ? lookalike_describe(at, text + len) : NULL;
  return found && (is_key || strstr(found, "space")) ? found : NULL;
}

/* ---- nodes ---- */

static struct tree_node *read_node(struct reader *r, const yaml_event_t *event, unsigned depth, bool is_key);

/* Reads the next node; NULL at the end of the list or map (*ret_end), or after a fault. */
static struct tree_node *read_next(struct reader *r, unsigned depth, bool is_key, bool *ret_end) {
  yaml_event_t event;
  *ret_end = false;
  if (!yaml_parser_parse(&r->parser, &event)) {
    syntax_fault(r);
    return NULL;
  }
  *ret_end = event.type == YAML_SEQUENCE_END_EVENT || event.type == YAML_MAPPING_END_EVENT;
  struct tree_node *node = *ret_end ? NULL : read_node(r, &event, depth, is_key);
  yaml_event_delete(&event);
  return node;
}

static struct tree_node *read_scalar(struct reader *r, const yaml_event_t *event, const struct tree_node *at, bool is_key) {
  const char *text = (const char *)event->data.scalar.value, *tag = (const char *)event->data.scalar.tag;
  size_t len = event->data.scalar.length;
  bool plain = event->data.scalar.style == YAML_PLAIN_SCALAR_STYLE && !(tag && strcmp(tag, YAML_STR_TAG) == 0);
  const char *space = plain ? false_space(text, len, is_key) : NULL;
  if (strlen(text) != len)
    return refuse(r, event, "the string contains a NUL character");
  if (space)
    return refuse(r, event, tree_printf(r->tree, "this line has %s", space));
  if (plain && !is_key && (!len || strcmp(text, "~") == 0 || strcmp(text, "null") == 0 || strcmp(text, "Null") == 0 || strcmp(text, "NULL") == 0))
    return tree_new(r->tree, TREE_NULL, at);
  struct tree_node *node = tree_new_text(r->tree, at, tree_copy(r->tree, text, len));
  node->plain = plain;
  return node;
}

static struct tree_node *read_list(struct reader *r, struct tree_node *list, unsigned depth) {
  bool end;
  for (const struct tree_node *item; (item = read_next(r, depth + 1, false, &end));)
    tree_add(r->tree, list, item);
  return end ? list : NULL;
}

/* Adds the keys of << that the map doesn't have itself. */
static bool merge_keys(struct reader *r, struct tree_node *map, const struct tree_node *from) {
  tree_each(e, from) {
    if (!e->key && (e->value->type != TREE_MAP || !merge_keys(r, map, e->value)))
      return false;
    if (e->key && !tree_get(map, e->key))
      tree_set(r->tree, map, e->key, e->value);
  }
  return from->type != TREE_TEXT;
}

static struct tree_node *read_map(struct reader *r, struct tree_node *map, const yaml_event_t *event, unsigned depth) {
  struct tree_node *merges = tree_new(r->tree, TREE_LIST, map), *value;
  bool end;
  for (const struct tree_node *key; (key = read_next(r, depth + 1, true, &end));) {
    if (!tree_text(key))
      return refuse(r, event, "a map key cannot be a list or a map: quote values that contain { } or [ ]");
    if (!(value = read_next(r, depth + 1, false, &end)))
      return NULL;
    value->line = key->line;
    if (key->plain && strcmp(key->text, "<<") == 0) {
      tree_add(r->tree, merges, value);
    } else if (tree_get(map, key->text)) {
      err_set(r->err, ERR_INVALID, "%s:%u: duplicate key %.100s, first defined on line %u", r->file->name, key->line, key->text,
              tree_get(map, key->text)->line);
      return NULL;
    } else {
      tree_set(r->tree, map, key->text, value);
    }
  }
  if (!end)
    return NULL;
  tree_each(e, merges) if (!merge_keys(r, map, e->value)) return refuse(r, event, "a merge key (<<) requires a map or a list of maps");
  return map;
}

static bool is_too_heavy(struct reader *r, size_t more) {
  return (r->weight += more) > TREE_WEIGHT_MAX || r->tree->too_large;
}

static struct tree_node *read_alias(struct reader *r, const yaml_event_t *event) {
  const struct tree_node *found = tree_get(r->anchors, (const char *)event->data.alias.anchor);
  if (!found)
    return refuse(r, event, "this alias (*) has no preceding anchor (&): quote strings that start with *");
  if (is_too_heavy(r, found->weight))
    return refuse(r, event, "the file is too large after expanding aliases");
  struct tree_node *copy = tree_new(r->tree, found->type, NULL);
  *copy = *found; /* its entries stay shared */
  return copy;
}

static unsigned depth_of(const struct tree_node *node) {
  unsigned deepest = 0;
  tree_each(e, node) {
    unsigned depth = depth_of(e->value) + 1;
    deepest = depth > deepest ? depth : deepest;
  }
  return deepest;
}

static struct tree_node *read_node(struct reader *r, const yaml_event_t *event, unsigned depth, bool is_key) {
  const struct tree_node at = {.file = r->file, .line = (unsigned)event->start_mark.line + 1};
  const yaml_char_t *anchor, *tag;
  struct tree_node *node;
  if (depth > DEPTH_MAX)
    return refuse(r, event, "nested too deeply");
  if (event->type == YAML_ALIAS_EVENT) {
    node = read_alias(r, event);
    return node && depth + depth_of(node) > DEPTH_MAX ? refuse(r, event, "nested too deeply") : node;
  }
  if (is_too_heavy(r, 1))
    return refuse(r, event, "this file has too many values");
  if (event->type == YAML_SCALAR_EVENT) {
    node = read_scalar(r, event, &at, is_key);
    anchor = event->data.scalar.anchor;
    tag = event->data.scalar.tag;
  } else if (event->type == YAML_SEQUENCE_START_EVENT) {
    node = read_list(r, tree_new(r->tree, TREE_LIST, &at), depth);
    anchor = event->data.sequence_start.anchor;
    tag = event->data.sequence_start.tag;
  } else {
    node = read_map(r, tree_new(r->tree, TREE_MAP, &at), event, depth);
    anchor = event->data.mapping_start.anchor;
    tag = event->data.mapping_start.tag;
  }
  if (node && tag)
    node->tag = strcmp((const char *)tag, "!reset") == 0 ? TREE_RESET : strcmp((const char *)tag, "!override") == 0 ? TREE_OVERRIDE : TREE_UNTAGGED;
  if (node && anchor)
    tree_set(r->tree, r->anchors, tree_printf(r->tree, "%s", (const char *)anchor), node);
  return node;
}

/* ---- documents ---- */

static int read_stream(struct reader *r, struct tree_node *documents) {
  for (bool end = false; !end;) {
    yaml_event_t event;
    if (!yaml_parser_parse(&r->parser, &event))
      return syntax_fault(r);
    end = event.type == YAML_STREAM_END_EVENT;
    bool is_node = !end && event.type != YAML_STREAM_START_EVENT && event.type != YAML_DOCUMENT_START_EVENT && event.type != YAML_DOCUMENT_END_EVENT;
    const struct tree_node *root = is_node ? read_node(r, &event, 0, false) : NULL;
    yaml_event_delete(&event);
    if (is_node && !root)
      return -1;
    if (root && root->type != TREE_NULL)
      tree_add(r->tree, documents, root);
  }
  return documents->count ? 0 : err_set(r->err, ERR_INVALID, "%s: the file is empty", r->file->name);
}

const struct tree_node *yaml_read_all(struct tree *tree, const struct tree_file *file, const char *text, size_t len, struct err *err) {
  struct reader r = {.tree = tree, .file = file, .text = text, .end = text + len, .anchors = tree_new(tree, TREE_MAP, NULL), .err = err};
  struct tree_node *documents = tree_new(tree, TREE_LIST, NULL);
  if (!yaml_parser_initialize(&r.parser))
    out_of_memory();
  yaml_parser_set_input_string(&r.parser, (const unsigned char *)text, len);
  int rc = read_stream(&r, documents);
  yaml_parser_delete(&r.parser);
  return rc < 0 ? NULL : documents;
}

const struct tree_node *yaml_read_file(struct tree *tree, const struct file_source *source, const char *path, struct err *err) {
  struct buf text = BUF_INIT(YAML_FILE_MAX);
  struct tree_file *file = tree_alloc(tree, sizeof *file);
  *file = (struct tree_file){tree_printf(tree, "%s", path), "."};
  const struct tree_node *documents =
      file_source_read_text(source, path, &text, err) < 0 ? NULL : yaml_read_all(tree, file, buf_str(&text), text.len, err);
  buf_wipe(&text);
  if (!documents)
    return NULL;

  if (documents->count > 1) {
    err_set(err, ERR_INVALID, "%s:%u: multiple YAML documents are not supported here: move this document to a separate file", path,
            documents->entries[1].value->line);
    return NULL;
  }
  return documents->entries[0].value;
}
