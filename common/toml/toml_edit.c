#include "common/toml/toml_edit.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/cleanup.h"

#define BLANKS " \t"

/* ---- the tree ---- */

static size_t child_count(const struct toml_value *value) {
  if (value->type == TOML_TABLE)
    return value->table.count;
  return value->type == TOML_ARRAY ? value->array.count : 0;
}

static const struct toml_value *child_at(const struct toml_value *value, size_t index) {
  return value->type == TOML_TABLE ? value->table.entries[index].value : value->array.items[index];
}

static const struct toml_value *child_named(const struct toml_value *value, const char *name) {
  if (value->type == TOML_TABLE)
    return toml_get(value, name);

  char *end;
  size_t index = strtoul(name, &end, 10);
  return *name && !*end && index < child_count(value) ? child_at(value, index) : NULL;
}

static bool has_header(const struct toml_value *value) {
  return value->type == TOML_TABLE && value->origin == TOML_HEADER;
}

static bool is_inline(const struct toml_value *value) {
  return value->end && !has_header(value);
}

/* Returns the offset after the last child, or 0. sections: also count children that have their own headers. */
static size_t children_end(const struct toml_value *value, bool sections) {
  size_t last = 0;
  for (size_t i = 0; i < child_count(value); i++) {
    const struct toml_value *child = child_at(value, i);
    if (has_header(child) && !sections)
      continue;

    size_t end = children_end(child, sections);
    if (child->end > end)
      end = child->end;
    if (end > last)
      last = end;
  }
  return last;
}

struct location {
  const struct toml_value *value; /* the last one on the path that exists */
  const char *const *missing;     /* the rest of the path */
  const struct toml_value *scope; /* the root, section, or inline table or array that contains the path's end */
  const char *const *relative;    /* the path from `scope` */
};

static struct location locate(struct toml_doc *doc, const char *const *path) {
  struct location at = {toml_root(doc), path, toml_root(doc), path};
  for (; *at.missing; at.missing++) {
    if (at.value->end) {
      at.scope = at.value;
      at.relative = at.missing;
    }

    const struct toml_value *child = child_named(at.value, *at.missing);
    if (!child)
      break;
    at.value = child;
  }
  return at;
}

/* ---- the text ---- */

static size_t line_begin(const char *text, size_t at) {
  while (at && text[at - 1] != '\n')
    at--;
  return at;
}

static size_t next_line(const char *text, size_t at) {
  at += strcspn(text + at, "\n");
  return at + (text[at] != 0);
}

static bool starts_line(const char *text, size_t at) {
  size_t begin = line_begin(text, at);
  return begin + strspn(text + begin, BLANKS) >= at;
}

static const char *line_ending(struct buf *text) {
  return strstr(buf_str(text), "\r\n") ? "\r\n" : "\n";
}

/* Returns the offset of the next token. */
static size_t skip_space(const char *text, size_t at) {
  for (at += strspn(text + at, BLANKS "\r\n"); text[at] == '#'; at += strspn(text + at, BLANKS "\r\n"))
    at = next_line(text, at);
  return at;
}

/* with: NULL removes the range. A failure of either buffer is recorded in `text`. */
static void splice_text(struct buf *text, size_t begin, size_t end, struct buf *with) {
  assert(begin <= end && end <= text->len);
  struct buf changed = BUF_INIT(text->cap);
  buf_add(&changed, buf_str(text), begin);
  if (with)
    buf_add(&changed, buf_str(with), with->len);
  buf_add(&changed, buf_str(text) + end, text->len - end);

  if (buf_failed(text) || buf_failed(&changed) || (with && buf_failed(with))) {
    text->failed = true;
    buf_free(&changed);
    return;
  }

  buf_free(text);
  *text = changed;
}

/* Starts a buffer with lines that are to be inserted at the offset. */
static struct buf new_lines(struct buf *text, size_t at) {
  struct buf lines = BUF_INIT(text->cap);
  if (at && text->data[at - 1] != '\n')
    buf_add_str(&lines, line_ending(text));
  return lines;
}

/* Inside a value, comments can only be between the items of an array. */
static void collect_comments(const char *text, const struct toml_value *value, struct buf *comments) {
  size_t at = value->begin, count = child_count(value);
  for (size_t i = 0; i <= count; i++) {
    size_t gap_end = i < count ? child_at(value, i)->begin : value->end;
    while (value->type == TOML_ARRAY && at < gap_end) {
      size_t next = text[at] == '#' ? next_line(text, at) : at + 1;
      if (text[at] == '#')
        buf_add(comments, text + at, next - at);
      at = next;
    }

    if (i < count) {
      collect_comments(text, child_at(value, i), comments);
      at = child_at(value, i)->end;
    }
  }
}

/* Replaces a range around `value`, and moves the comments inside the value above its line. */
static void replace_value(struct buf *text, const struct toml_value *value, size_t begin, size_t end, struct buf *with) {
  AUTO_BUF struct buf comments = BUF_INIT(text->cap);
  collect_comments(buf_str(text), value, &comments);

  size_t line = line_begin(buf_str(text), begin);
  splice_text(text, begin, end, with);
  splice_text(text, line, line, &comments);
}

/* ---- removing ---- */

/* value: an inline value with its key, or the header of an empty table. */
static void remove_value(struct buf *text, const struct toml_value *value, bool in_brackets) {
  size_t begin = value->key_begin, end = value->end;
  size_t comma = skip_space(buf_str(text), end);
  bool has_comma = in_brackets && buf_str(text)[comma] == ',';
  if (has_comma)
    splice_text(text, comma, comma + 1, NULL);

  const char *chars = buf_str(text);
  if (in_brackets && !has_comma && !starts_line(chars, begin)) {
    while (strchr(BLANKS ",", chars[begin - 1]))
      begin--;
  } else {
    end += strspn(chars + end, BLANKS);
  }

  if (starts_line(chars, begin) && strchr("\r\n", chars[end])) {
    begin = line_begin(chars, begin);
    end = next_line(chars, end);
  }
  replace_value(text, value, begin, end, NULL);
}

/* The keys of a table can be scattered over the document, so they are removed one at a time. */
static void remove_path(struct buf *text, const char *const *path) {
  while (!buf_failed(text)) {
    AUTO(toml_freep) struct toml_doc *doc = toml_parse(buf_str(text), text->len, NULL, NULL);
    struct location at = locate(doc, path);
    if (*at.missing || toml_fault_count(doc))
      return;

    const struct toml_value *last = at.value;
    while (!is_inline(last) && child_count(last))
      last = child_at(last, child_count(last) - 1);

    assert(last->end);
    remove_value(text, last, is_inline(at.scope));
    if (last == at.value)
      return;
  }
}

/* ---- adding ---- */

static void print_pair(const char *const *keys, const struct toml_value *value, struct buf *to) {
  for (; *keys; keys++) {
    toml_print_key(*keys, strlen(*keys), to);
    buf_add_str(to, keys[1] ? "." : " = ");
  }
  toml_print_value(value, to);
}

static void add_line(struct buf *text, const struct location *at, const struct toml_value *value) {
  size_t after = children_end(at->value, false);
  if (!after)
    after = children_end(at->scope, false);
  if (!after)
    after = at->scope->end;

  size_t offset = after ? next_line(buf_str(text), after) : 0;
  AUTO_BUF struct buf line = new_lines(text, offset);
  print_pair(at->relative, value, &line);
  buf_add_str(&line, line_ending(text));
  splice_text(text, offset, offset, &line);
}

/* Returns false unless the array has one item per line and a trailing comma. */
static bool add_item_line(struct buf *text, const struct toml_value *array, const struct toml_value *value) {
  if (!array->array.count)
    return false;

  const char *chars = buf_str(text);
  const struct toml_value *last = child_at(array, array->array.count - 1);
  if (!starts_line(chars, last->begin) || !starts_line(chars, array->end - 1) || chars[last->end] != ',')
    return false;

  size_t indent = line_begin(chars, last->begin), offset = line_begin(chars, array->end - 1);
  AUTO_BUF struct buf line = BUF_INIT(text->cap);
  buf_add(&line, chars + indent, last->begin - indent);
  toml_print_value(value, &line);
  buf_printf(&line, ",%s", line_ending(text));
  splice_text(text, offset, offset, &line);
  return true;
}

static void add_in_brackets(struct buf *text, const struct location *at, const struct toml_value *value) {
  bool in_array = at->scope->type == TOML_ARRAY;
  if (in_array && add_item_line(text, at->scope, value))
    return;

  size_t after = children_end(at->scope, false);
  AUTO_BUF struct buf item = BUF_INIT(text->cap);
  buf_add_str(&item, after ? ", " : "");
  if (in_array)
    toml_print_value(value, &item);
  else
    print_pair(at->relative, value, &item);

  size_t offset = after ? after : at->scope->begin + 1;
  splice_text(text, offset, offset, &item);
}

static void add_section(struct buf *text, const struct toml_value *array, const struct toml_value *table) {
  const struct toml_value *first = child_at(array, 0);
  const char *newline = line_ending(text);
  size_t offset = next_line(buf_str(text), children_end(array, true));

  AUTO_BUF struct buf section = new_lines(text, offset);
  buf_printf(&section, "%s%.*s%s", newline, (int)(first->end - first->begin), buf_str(text) + first->begin, newline);
  for (size_t i = 0; i < table->table.count; i++) {
    print_pair(TOML_PATH(table->table.entries[i].key), child_at(table, i), &section);
    buf_add_str(&section, newline);
  }
  splice_text(text, offset, offset, &section);
}

static int add_value(struct buf *text, const char *const *path, const struct toml_value *value, struct err *err) {
  AUTO(toml_freep) struct toml_doc *doc = toml_parse(buf_str(text), text->len, NULL, NULL);
  struct location at = locate(doc, path);
  bool appends = *at.missing && at.value->type == TOML_ARRAY && !at.missing[1] && strtoul(*at.missing, NULL, 10) == at.value->array.count;

  if (!*at.missing || (!appends && at.value->type != TOML_TABLE))
    return err_set(err, ERR_UNPROCESSABLE, "line %u: cannot add a value to this %s", at.value->line, toml_type_name(at.value->type));

  if (is_inline(at.scope))
    add_in_brackets(text, &at, value);
  else if (!appends)
    add_line(text, &at, value);
  else if (value->type == TOML_TABLE)
    add_section(text, at.value, value);
  else
    return err_set(err, ERR_UNPROCESSABLE, "line %u: this array can only contain tables", at.value->line);
  return 0;
}

/* ---- whole edits ---- */

static int check_text(struct buf *text, struct err *err) {
  if (buf_failed(text))
    return err_set(err, ERR_TOO_LARGE, "the file would be larger than %zu bytes", text->cap);

  AUTO(toml_freep) struct toml_doc *doc = toml_parse(buf_str(text), text->len, NULL, NULL);
  if (toml_fault_count(doc))
    return err_set(err, ERR_UNPROCESSABLE, "the result would not be valid TOML: edit the file manually");
  return 0;
}

static int commit_text(struct buf *text, struct buf *changed, struct err *err) {
  if (check_text(changed, err) < 0)
    return -1;

  struct buf old = *text;
  *text = *changed;
  *changed = old;
  return 0;
}

static bool is_array_section(struct buf *text, const struct toml_value *value) {
  return has_header(value) && buf_str(text)[value->begin + 1] == '[';
}

int toml_edit_set(struct buf *text, const char *const *path, const struct toml_value *value, struct err *err) {
  assert(*path);
  if (check_text(text, err) < 0)
    return -1;

  AUTO(toml_freep) struct toml_doc *doc = toml_parse(buf_str(text), text->len, NULL, NULL);
  struct location at = locate(doc, path);
  bool replaces = value && !*at.missing;
  if (replaces && is_array_section(text, at.value))
    return err_set(err, ERR_UNPROCESSABLE, "line %u: this table cannot be replaced as a whole", at.value->line);

  AUTO_BUF struct buf changed = BUF_INIT(text->cap);
  buf_add(&changed, buf_str(text), text->len);
  if (replaces && is_inline(at.value)) {
    AUTO_BUF struct buf printed = BUF_INIT(text->cap);
    toml_print_value(value, &printed);
    if (text->data[at.value->begin] == '\'' && *buf_str(&printed) == '"' && !strpbrk(buf_str(&printed), "'\\"))
      printed.data[0] = printed.data[printed.len - 1] = '\'';

    replace_value(&changed, at.value, at.value->begin, at.value->end, &printed);
    return commit_text(text, &changed, err);
  }

  remove_path(&changed, path);
  if (value && add_value(&changed, path, value, err) < 0)
    return -1;
  return commit_text(text, &changed, err);
}

int toml_edit_replace_section(struct buf *text, const char *const *path, const char *section, struct err *err) {
  AUTO(toml_freep) struct toml_doc *doc = toml_parse(buf_str(text), text->len, NULL, NULL);
  struct location at = locate(doc, path);
  if (*at.missing || !has_header(at.value))
    return err_set(err, ERR_UNPROCESSABLE, "`%s` is not written as a table with a header: edit the file manually", *path);

  size_t end = children_end(at.value, true);
  AUTO_BUF struct buf changed = BUF_INIT(text->cap);
  buf_add(&changed, buf_str(text), at.value->begin);
  buf_add_str(&changed, section);
  if (*section && section[strlen(section) - 1] != '\n')
    buf_add_str(&changed, line_ending(text));
  buf_add_str(&changed, buf_str(text) + next_line(buf_str(text), end > at.value->end ? end : at.value->end));
  return commit_text(text, &changed, err);
}
