#include "common/context/dockerfile.h"

#include <ctype.h>
#include <strings.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"

#define VALUE_MAX 1024 /* longer values cannot be image names */
#define NESTING_MAX 16
#define BOM "\xef\xbb\xbf"

struct range {
  size_t start, end;
};

struct scanner {
  char *text; /* a copy in which line continuations are overwritten with NUL, so that offsets stay valid */
  size_t len, at;
  unsigned lines_read, line;
  char escape;
  bool in_stage;
  const json_t *args;
  json_t *variables, *stages;
  struct dockerfile_images found;
};

/* ---- lines and words ---- */

/* Returns the next line without surrounding white space. */
static struct range next_line(struct scanner *s) {
  const char *newline = memchr(s->text + s->at, '\n', s->len - s->at);
  struct range line = {s->at, newline ? (size_t)(newline - s->text) : s->len};
  s->at = line.end + (newline != NULL);
  s->lines_read++;

  while (line.start < line.end && isspace((uint8_t)s->text[line.start]))
    line.start++;
  while (line.start < line.end && isspace((uint8_t)s->text[line.end - 1]))
    line.end--;
  return line;
}

static char *copy_range(const struct scanner *s, struct range range) {
  char *copy = xcalloc(range.end - range.start + 1, 1);
  for (size_t i = range.start, len = 0; i < range.end; i++)
    if (s->text[i])
      copy[len++] = s->text[i];
  return copy;
}

static void read_directives(struct scanner *s) {
  while (s->at < s->len && s->text[s->at] == '#') {
    AUTO_FREE char *line = copy_range(s, next_line(s));
    const char *name = line + strspn(line, "# \t"), *value = strchr(name, '=');
    if (!value)
      return;

    if (strncasecmp(name, "escape", strlen("escape")) == 0 && strchr(value, '`'))
      s->escape = '`';
  }
}

static struct range next_instruction(struct scanner *s) {
  size_t start = s->at;
  s->line = 0;

  while (s->at < s->len) {
    size_t line_start = s->at;
    struct range line = next_line(s);
    if (line.start == line.end || s->text[line.start] == '#') {
      memset(s->text + line_start, 0, s->at - line_start);
      continue;
    }

    if (!s->line)
      s->line = s->lines_read;
    if (s->text[line.end - 1] != s->escape)
      break;
    memset(s->text + line.end - 1, 0, s->at - line.end + 1);
  }
  return (struct range){start, s->at};
}

static bool next_word(const struct scanner *s, struct range *rest, struct range *ret) {
  size_t at = rest->start;
  while (at < rest->end && (!s->text[at] || isspace((uint8_t)s->text[at])))
    at++;

  *ret = (struct range){at, at};
  for (char quote = 0; at < rest->end && (quote || !isspace((uint8_t)s->text[at])); at++) {
    char c = s->text[at];
    if (c == s->escape && quote != '\'' && at + 1 < rest->end)
      at++;
    else if (c == quote)
      quote = 0;
    else if (!quote && (c == '"' || c == '\''))
      quote = c;

    if (c)
      ret->end = at + 1;
  }

  rest->start = at;
  return ret->start < ret->end;
}

/* Skips a lower-case prefix, in any case. */
static bool skip_prefix(const struct scanner *s, struct range *word, const char *prefix) {
  size_t at = word->start;
  for (; *prefix && at < word->end; at++)
    if (s->text[at] && tolower((uint8_t)s->text[at]) != *prefix++)
      return false;

  if (!*prefix)
    word->start = at;
  return !*prefix;
}

static bool is_keyword(const struct scanner *s, struct range word, const char *keyword) {
  return skip_prefix(s, &word, keyword) && word.start == word.end;
}

/* ---- variables ---- */

static const char *expand_until_brace(const json_t *variables, const char *text, unsigned depth, struct buf *out);

/* text: what follows the $. Returns the end of the reference. */
static const char *expand_variable(const json_t *variables, const char *text, unsigned depth, struct buf *out) {
  bool braced = *text == '{';
  const char *name = text + braced, *end = name;
  while (isalnum((uint8_t)*end) || *end == '_')
    end++;

  const char *value = json_string_value(json_object_getn(variables, name, (size_t)(end - name)));
  if (!braced || *end == '}') {
    buf_add_str(out, value ? value : "");
    return end + braced;
  }

  bool is_set = value && (*value || *end != ':');
  end += *end == ':';
  char modifier = *end;
  AUTO_BUF struct buf word = BUF_INIT(VALUE_MAX);
  end = expand_until_brace(variables, end + (modifier != 0), depth + 1, &word);

  if (buf_failed(&word) || (modifier != '-' && modifier != '+' && modifier != '?'))
    out->failed = true;
  else if (is_set)
    buf_add_str(out, modifier == '+' ? buf_str(&word) : value);
  else if (modifier == '-')
    buf_add_str(out, buf_str(&word));
  return end + (*end == '}');
}

static const char *expand_until_brace(const json_t *variables, const char *text, unsigned depth, struct buf *out) {
  out->failed |= depth > NESTING_MAX;

  while (*text && !buf_failed(out) && (*text != '}' || !depth)) {
    char c = *text++;
    if (c == '$')
      text = expand_variable(variables, text, depth, out);
    else if (!strchr("\"'\\`", c))
      buf_add_byte(out, (uint8_t)c);
  }
  return text;
}

/* Also removes quotes. Returns "" for a word that it cannot expand. */
static char *expand(const struct scanner *s, struct range word) {
  AUTO_FREE char *text = copy_range(s, word);
  AUTO_BUF struct buf out = BUF_INIT(VALUE_MAX);
  expand_until_brace(s->variables, text, 0, &out);
  return xstrdup(buf_failed(&out) ? "" : buf_str(&out));
}

/* ---- instructions ---- */

static char *lower_case(char *text) {
  for (char *at = text; *at; at++)
    *at = (char)tolower((uint8_t)*at);
  return text;
}

static void add_image(struct scanner *s, struct range word) {
  AUTO_FREE char *name = expand(s, word);
  AUTO_FREE char *stage = lower_case(xstrdup(name));
  if (!name[strspn(name, "0123456789")] || strcmp(name, "scratch") == 0 || json_object_get(s->stages, stage))
    return;

  ARRAY_PUSH(s->found.list, s->found.count, s->found.size) = (struct dockerfile_image){TAKE(name), word.start, word.end, s->line};
}

static void read_arguments(struct scanner *s, struct range rest) {
  for (struct range word; next_word(s, &rest, &word);) {
    AUTO_FREE char *name = expand(s, word);
    char *fallback = strchr(name, '=');
    if (fallback)
      *fallback++ = 0;

    const char *given = json_text_or_null(s->args, name);
    if (given || fallback)
      json_object_set_new_nocheck(s->variables, name, json_string_nocheck(given ? given : fallback));
  }
}

static void read_from(struct scanner *s, struct range rest) {
  struct range word;
  while (next_word(s, &rest, &word) && skip_prefix(s, &word, "--"))
    continue;
  add_image(s, word);
  s->in_stage = true;

  if (next_word(s, &rest, &word) && is_keyword(s, word, "as") && next_word(s, &rest, &word)) {
    AUTO_FREE char *stage = lower_case(copy_range(s, word));
    json_object_set_new_nocheck(s->stages, stage, json_true());
  }
}

static void read_mount(struct scanner *s, struct range options) {
  if (options.end - options.start >= 2 && (s->text[options.start] == '"' || s->text[options.start] == '\''))
    options = (struct range){options.start + 1, options.end - 1};

  while (options.start < options.end) {
    const char *comma = memchr(s->text + options.start, ',', options.end - options.start);
    struct range option = {options.start, comma ? (size_t)(comma - s->text) : options.end};
    if (skip_prefix(s, &option, "from="))
      add_image(s, option);
    options.start = option.end + 1;
  }
}

static void read_flags(struct scanner *s, struct range rest) {
  for (struct range word; next_word(s, &rest, &word) && skip_prefix(s, &word, "--");) {
    if (skip_prefix(s, &word, "from="))
      add_image(s, word);
    else if (skip_prefix(s, &word, "mount="))
      read_mount(s, word);
  }
}

static void skip_heredocs(struct scanner *s, struct range rest) {
  for (struct range word; next_word(s, &rest, &word);) {
    if (!skip_prefix(s, &word, "<<-") && !skip_prefix(s, &word, "<<"))
      continue;
    if (word.start == word.end && !next_word(s, &rest, &word))
      return;

    AUTO_FREE char *delimiter = expand(s, word);
    bool is_shift = (!isalpha((uint8_t)*delimiter) && *delimiter != '_') || strchr(delimiter, ')'); /* $((1 << bits)) */
    for (bool ended = is_shift; !ended && s->at < s->len;) {
      AUTO_FREE char *line = copy_range(s, next_line(s));
      ended = strcmp(line, delimiter) == 0;
    }
  }
}

static void read_instruction(struct scanner *s, struct range rest) {
  struct range keyword;
  if (!next_word(s, &rest, &keyword))
    return;

  if (is_keyword(s, keyword, "arg") && !s->in_stage) {
    read_arguments(s, rest);
  } else if (is_keyword(s, keyword, "from")) {
    read_from(s, rest);
  } else if (is_keyword(s, keyword, "copy") || is_keyword(s, keyword, "add") || is_keyword(s, keyword, "run")) {
    read_flags(s, rest);
    skip_heredocs(s, rest);
  }
}

struct dockerfile_images dockerfile_images_find(const char *text, size_t len, const json_t *args) {
  AUTO_FREE char *copy = xcalloc(len + 1, 1);
  AUTO_JSON json_t *variables = json_object();
  AUTO_JSON json_t *stages = json_object();
  if (len)
    memcpy(copy, text, len);

  struct scanner s = {.text = copy, .len = len, .escape = '\\', .args = args, .variables = variables, .stages = stages};
  s.at = strncmp(copy, BOM, strlen(BOM)) == 0 ? strlen(BOM) : 0;
  read_directives(&s);

  while (s.at < s.len)
    read_instruction(&s, next_instruction(&s));
  return s.found;
}

void dockerfile_images_free(struct dockerfile_images *images) {
  for (size_t i = 0; i < images->count; i++)
    free(images->list[i].name);

  free(images->list);
  *images = (struct dockerfile_images){0};
}

/* ---- EXPOSE ---- */

static bool starts_instruction(const char *line, const char *name) {
  size_t len = strlen(name);
  return strncasecmp(line, name, len) == 0 && (line[len] == ' ' || line[len] == '\t');
}

static unsigned first_port(const char *words) {
  for (; *(words += strspn(words, " \t")) && !strchr("\r\n", *words); words += strcspn(words, " \t\r\n")) {
    char *end;
    unsigned long port = *words >= '1' && *words <= '9' ? strtoul(words, &end, 10) : 0;
    if (port && port <= 65535 && (strchr(" \t\r\n", *end) || strncasecmp(end, "/tcp", 4) == 0))
      return (unsigned)port;
  }
  return 0;
}

unsigned dockerfile_exposed_port(const char *dockerfile) {
  unsigned port = 0, of_stage = 0;
  for (const char *line = dockerfile; *(line += strspn(line, " \t\r\n")); line += strcspn(line, "\n")) {
    if (starts_instruction(line, "FROM"))
      of_stage = 0;
    else if (!of_stage && starts_instruction(line, "EXPOSE"))
      of_stage = first_port(line + strlen("EXPOSE"));
    port = of_stage ? of_stage : port;
  }
  return port;
}
