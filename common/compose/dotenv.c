/* .env and the files of `env_file`, by the rules of Compose. Unlike in common/envfile, which reads secrets, values have variables and the last line
 * of a name counts. Faults never quote a line. */
#include <string.h>

#include "common/compose/reader.h"
#include "common/json.h"

#define NO_BREAK_SPACE "\xc2\xa0"

struct parser {
  struct compose *c;
  struct scope scope;
  struct tree_node *to, at;
  const char *p;
};

static size_t blank_length(const char *p) {
  return *p && strchr(" \t\v\f\r", *p) ? 1 : strncmp(p, NO_BREAK_SPACE, 2) == 0 ? 2 : 0;
}

static void skip_blanks(struct parser *s) {
  for (size_t len; (len = blank_length(s->p));)
    s->p += len;
}

static size_t without_last_blanks(const char *text, size_t len) {
  for (;;) {
    size_t blank = len && blank_length(text + len - 1) == 1 ? 1 : len > 1 && blank_length(text + len - 2) == 2 ? 2 : 0;
    if (!blank)
      return len;
    len -= blank;
  }
}

/* false at the end of the file. */
static bool skip_to_name(struct parser *s) {
  for (skip_blanks(s); *s->p == '\n' || *s->p == '#'; skip_blanks(s)) {
    s->p += strcspn(s->p, "\n");
    s->p += *s->p == '\n';
    s->at.line++;
  }
  return *s->p;
}

static void add_code_point(struct buf *to, unsigned code) {
  if (code >= 0x80)
    buf_add_byte(to, (uint8_t)(0xc0 | code >> 6));
  buf_add_byte(to, (uint8_t)(code >= 0x80 ? 0x80 | (code & 0x3f) : code));
}

/* One escape between double quotes; p is at its backslash. Returns what follows. */
static const char *add_escape(const char *p, struct buf *to) {
  static const char letters[] = "abfnrtv\"\\", bytes[] = "\a\b\f\n\r\t\v\"\\";
  const char *letter = strchr(letters, p[1]);
  if (p[1] == '0') {
    size_t digits = strspn(p + 2, "0123456789");
    unsigned code = digits >= 3 && strspn(p + 2, "01234567") >= 3 ? (unsigned)((p[2] - '0') * 64 + (p[3] - '0') * 8 + p[4] - '0') : 0;
    if (code && code < 256) {
      add_code_point(to, code);
      return p + 5;
    }
    buf_add_byte(to, '\\');
  } else if (letter) {
    buf_add_byte(to, (uint8_t)bytes[letter - letters]);
  } else {
    buf_add(to, p[1] == '$' ? "$$" : p, 2);
  }
  return p + 2;
}

static const struct tree_node *read_quoted(struct parser *s) {
  struct buf text = BUF_INIT(COMPOSE_TEXT_MAX * 2);
  const struct tree_node first = s->at;
  char quote = *s->p++;
  while (*s->p && *s->p != quote) {
    bool escape = *s->p == '\\' && s->p[1];
    s->at.line += s->p[escape] == '\n';
    if (escape && quote == '"') {
      s->p = add_escape(s->p, &text);
      continue;
    }
    if (escape && s->p[1] != quote)
      buf_add_byte(&text, '\\');
    buf_add_byte(&text, (uint8_t)s->p[escape]);
    s->p += 1 + escape;
  }
  const struct tree_node *value = tree_new_text(s->c->tree, &first, tree_take_buf(s->c->tree, &text));
  if (!*s->p)
    return compose_refuse(s->c, &first, "unterminated quoted value");
  s->p++;
  return quote == '"' ? variables_fill_text(s->c, &s->scope, value) : value;
}

static const struct tree_node *read_unquoted(struct parser *s) {
  size_t line = strcspn(s->p, "\n");
  const char *comment = memmem(s->p, line, " #", 2);
  if (s->c->standalone && *s->p == '#' && blank_length(s->p - 1))
    comment = s->p;
  const char *text = tree_copy(s->c->tree, s->p, without_last_blanks(s->p, comment ? (size_t)(comment - s->p) : line));
  s->p += line;
  return variables_fill_text(s->c, &s->scope, tree_new_text(s->c->tree, &s->at, text));
}

static bool is_name(const char *name) {
  for (const char *p = name; *p; p++)
    if ((uint8_t)*p < 0x80 && !strchr("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.-[]", *p))
      return false;
  return true;
}

static int read_line(struct parser *s, bool raw) {
  if (!raw && strncmp(s->p, "export", 6) == 0 && blank_length(s->p + 6)) {
    s->p += 6;
    skip_blanks(s);
  }
  size_t len = strcspn(s->p, raw ? "=\n" : "=:\n");
  const char *name = tree_copy(s->c->tree, s->p, without_last_blanks(s->p, len));
  const struct tree_node *value;
  s->p += len;
  bool incomplete = !*name || !*s->p || *s->p == '\n';
  if ((!raw && !is_name(name)) || (s->c->standalone && incomplete)) {
    compose_refuse(s->c, &s->at, "expected NAME=VALUE, where NAME contains only letters, digits, _ . and -");
    return -1;
  }
  if (!*s->p || *s->p == '\n') {
    tree_set(s->c->tree, s->to, name, variables_find(s->c, &s->scope, &s->at, name));
    return 0;
  }
  s->p++;
  if (raw) {
    len = strcspn(s->p, "\n");
    value = tree_new_text(s->c->tree, &s->at, tree_copy(s->c->tree, s->p, len - (len && s->p[len - 1] == '\r')));
    s->p += len;
  } else {
    skip_blanks(s);
    value = *s->p == '"' || *s->p == '\'' ? read_quoted(s) : read_unquoted(s);
  }
  if (*name)
    tree_set(s->c->tree, s->to, name, value);
  return value ? 0 : -1;
}

/* The number of the first line that is not UTF-8 or has a NUL; 0: none. */
static unsigned first_bad_line(const char *text, size_t len) {
  for (unsigned line = 1; len; line++) {
    const char *end = memchr(text, '\n', len);
    size_t n = end ? (size_t)(end - text) + 1 : len;
    json_t *valid = memchr(text, 0, n) ? NULL : json_stringn(text, n);
    if (!valid && text[strspn(text, " \t")] != '#')
      return line;
    json_decref(valid);
    text += n;
    len -= n;
  }
  return 0;
}

int dotenv_read(struct compose *c, const char *path, bool raw, const struct tree_node *first, struct tree_node *to) {
  struct buf text = BUF_INIT(COMPOSE_TEXT_MAX);
  struct tree_file *file = tree_alloc(c->tree, sizeof *file);
  *file = (struct tree_file){compose_shown(c, path), "."};
  int rc = compose_read_file(c, path, &text);
  struct parser s = {.c = c, .scope = {first, to}, .to = to, .at = {.file = file}, .p = buf_str(&text)};
  if (rc == 0 && (s.at.line = first_bad_line(s.p, text.len))) {
    compose_refuse(c, &s.at, "invalid UTF-8: save the file as UTF-8");
    rc = -1;
  }
  s.at.line = 1;
  s.p += strncmp(s.p, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
  while (rc == 0 && skip_to_name(&s))
    rc = c->tree->too_large ? err_set(c->err, ERR_TOO_LARGE, "%s: " COMPOSE_TOO_LARGE, file->name) : read_line(&s, raw);
  buf_wipe(&text);
  return rc;
}

const struct tree_node *dotenv_read_standalone(const struct file_source *source, struct tree *tree, struct err *err) {
  const struct compose_input input = {.source = source};
  struct compose c = {.tree = tree, .input = &input, .err = err, .standalone = true};
  struct tree_node *variables = tree_new(tree, TREE_MAP, NULL);
  if (dotenv_read(&c, ".env", false, NULL, variables) < 0)
    return NULL;
  if (tree->too_large)
    return compose_refuse(&c, NULL, ".env: too large after its variables are expanded");

  return variables;
}
