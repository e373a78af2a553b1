/* Texts in the form that service.toml has: what is secret in them becomes a reference. */
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/import/importer.h"

#define TEXT_MAX ((size_t)4 << 20)
#define SEARCHED_MIN 6        /* characters of a secret that is looked for in commands */
#define SEARCHES_MAX 20000000 /* comparisons in a project; beyond them, secrets that are written out stay so */

struct writer {
  const struct mapping *m;
  struct buf out;
  bool escapes; /* ${ is text */
  bool has_references;
  json_t *gaps; /* see secret_hints.h; NULL unless the text is an environment value */
};

static void add_text(struct writer *w, const char *text, size_t len) {
  for (size_t i = 0; i < len; i++) {
    if (w->escapes && text[i] == '{' && w->out.len && w->out.data[w->out.len - 1] == '$')
      buf_add_byte(&w->out, '$');
    buf_add_byte(&w->out, (uint8_t)text[i]);
  }
}

/* A $ before a reference would escape it, so it becomes a secret of its own. */
static void add_reference(struct writer *w, const char *kind, const char *name) {
  size_t dollars = 0;
  while (dollars < w->out.len && w->out.data[w->out.len - 1 - dollars] == '$')
    dollars++;
  if (dollars) {
    const char *text = tree_copy(&w->m->im->tree, (const char *)w->out.data + (w->out.len -= dollars), dollars);
    buf_printf(&w->out, "${secrets.%s}", secret_keep(w->m->im, w->m->name, "DOLLAR_SIGN", text));
  }
  buf_printf(&w->out, "${%s.%s}", kind, name);
  w->has_references = true;
}

static json_t *finish(struct writer *w) {
  return json_string(tree_take_buf(&w->m->im->tree, &w->out));
}

json_t *literal_text(const struct mapping *m, const char *text) {
  struct writer w = {.m = m, .out = BUF_INIT(TEXT_MAX), .escapes = true};
  add_text(&w, text, strlen(text));
  return finish(&w);
}

json_t *plain_text(const struct mapping *m, const struct tree_node *text, const char *key) {
  struct writer w = {.m = m, .out = BUF_INIT(TEXT_MAX), .escapes = true};
  size_t done = 0;
  for (const struct variable_use *use = text->uses; use; use = use->next) {
    if (use->state == VARIABLE_RANDOM || (use->state == VARIABLE_REQUIRED && !m->im->compose.input->lenient))
      note_refused(m, text, key, say(m, "%s is not set, and a secret cannot be used here", use->name), "set it in .env");
    if (use->state != VARIABLE_REQUIRED)
      continue;
    add_text(&w, text->text + done, use->start - done);
    add_reference(&w, "env", use->name);
    done = use->start + use->len;
  }
  add_text(&w, text->text + done, strlen(text->text + done));
  return finish(&w);
}

/* ---- secrets ---- */

static const char *secret_of_default(const struct writer *w, const char *name, const char *value) {
  struct importer *im = w->m->im;
  bool secret = secret_by_value(name, value);
  if (im->compose.input->lenient)
    return secret ? secret_keep(im, w->m->name, name, value) : NULL;

  /* The apiserver fills gaps only in the environment. Elsewhere an empty default needs a reference. */
  secret |= !w->gaps && !*value && secret_by_name(name);
  return secret ? secret_keep_initial(im, w->m->name, name, value) : NULL;
}

/* The name of the secret that stands for a variable; NULL: its value is no secret. */
static const char *secret_of(const struct writer *w, const struct variable_use *use, const char *value) {
  const struct mapping *m = w->m;
  struct importer *im = m->im;
  switch (use->state) {
  case VARIABLE_SET:
    return secret_by_value(use->name, value) ? secret_keep(im, m->name, use->name, value) : NULL;
  case VARIABLE_DEFAULT:
    return secret_of_default(w, use->name, value);
  case VARIABLE_UNSET: /* so a checkout without its .env file empties no password */
    return secret_by_name(use->name) && !im->compose.input->lenient ? secret_keep_initial(im, m->name, use->name, "") : NULL;
  case VARIABLE_REQUIRED:
    return secret_by_name(use->name) ? secret_keep(im, m->name, use->name, NULL) : NULL;
  case VARIABLE_SECRET:
    return use->name;
  case VARIABLE_RANDOM:
    break;
  }
  return im->compose.input->lenient ? secret_keep(im, m->name, use->name, value) : secret_keep_initial(im, m->name, use->name, value);
}

static bool is_border(char c) {
  return !c || strchr(" \t\r\n\"'=:@;,()", c);
}

/* A plain word, like `postgres`, is more often a name than the password that happens to equal it: it counts only where a password is expected. */
static bool is_searched(const json_t *value, const char *begin, const char *at) {
  const char *text = json_as_text(value), *near = at - begin > 12 ? at - 12 : begin;
  bool is_expected = memmem(near, (size_t)(at - near), "pass", 4) || memmem(near, (size_t)(at - near), "PASS", 4) ||
                     (at - begin >= 2 && (at[-1] == ':' || strncmp(at - 2, "-p", 2) == 0));
  return json_string_length(value) >= SEARCHED_MIN &&
         (is_expected || (text[strspn(text, "abcdefghijklmnopqrstuvwxyz")] && text[strspn(text, "0123456789")]));
}

/* The known secret that is written out at `at`, as a whole word or after an option like -p. NULL: none. */
static const char *secret_at(struct importer *im, json_t *among, const char *begin, const char *at, const char *end, size_t *ret_len) {
  bool after_option = at - begin >= 2 && at[-2] == '-' && (at - begin == 2 || at[-3] == ' ');
  const char *name;
  json_t *value;
  if (at > begin && !is_border(at[-1]) && !after_option)
    return NULL;
  json_object_foreach(among, name, value) {
    size_t len = *ret_len = json_string_length(value);
    if (++im->searches > SEARCHES_MAX)
      break;
    if (len && len <= (size_t)(end - at) && *at == *json_string_value(value) && len < 256 && memcmp(at, json_string_value(value), len) == 0 &&
        is_border(at[len]) && is_searched(value, begin, at))
      return name;
  }
  return NULL;
}

static void add_searched(struct writer *w, const char *begin, const char *at, const char *end) {
  for (size_t len; at < end; at += len) {
    struct importer *im = w->m->im;
    const char *name = secret_at(im, im->out->secrets, begin, at, end, &len);
    if (!name)
      name = secret_at(im, im->out->initial_secrets, begin, at, end, &len);

    if (name)
      add_reference(w, "secrets", secret_share(im, w->m->name, name));
    else
      add_text(w, at, len = 1);
  }
}

static bool is_unset(const struct variable_use *use) {
  return use->state == VARIABLE_UNSET || use->state == VARIABLE_DEFAULT;
}

/* Whether the confidential part of a value, which is its passwords or else all of it, uses variables of which none is set. */
static bool secret_part_is_unset(const struct tree_node *node, const char *name) {
  struct password_range range = {0};
  if (!secret_next_password(node->text, &range)) {
    if (!secret_by_name(name))
      return false;
    range.end = strlen(node->text);
  }

  bool unset = false;
  for (const struct variable_use *use = node->uses; use; use = use->next) {
    while (use->start > range.end)
      if (!secret_next_password(node->text, &range))
        return unset;

    if (use->start + use->len < range.start)
      continue;
    if (!is_unset(use))
      return false;
    unset = true;
  }
  return unset;
}

static void add_variable_aliases(const struct mapping *m, const char *secret, const struct variable_use *use) {
  secret_add_aliases(m->im, secret, m->name, use->name);
  if (use->outer)
    secret_add_aliases(m->im, secret, m->name, use->outer);
}

static json_t *new_gap(const char *secret, size_t start, size_t length, bool whole) {
  return json_pack("{s:s, s:I, s:I, s:b}", "secret", secret, "start", (json_int_t)start, "length", (json_int_t)length, "whole", whole);
}

static void add_plain(struct writer *w, const char *begin, const char *at, const char *end, bool searches) {
  if (searches)
    add_searched(w, begin, at, end);
  else
    add_text(w, at, (size_t)(end - at));
}

/* Writes the default of a variable that may have held a secret in an earlier deploy. */
static void add_gap(struct writer *w, const struct variable_use *use, const char *value) {
  size_t start = w->out.len;
  add_text(w, value, use->len);

  json_array_append_new(w->gaps, new_gap(use->name, start, w->out.len - start, false));
  add_variable_aliases(w->m, use->name, use);
}

static bool is_wholly_secret(const struct writer *w, const char *name, const char *text) {
  if (w->has_references || !name || strstr(text, "${secrets."))
    return false;
  return w->gaps ? secret_by_value(name, text) : secret_in_script(name, text);
}

/* searches: also for secrets that are written out. */
static json_t *with_secrets(struct writer *w, const struct tree_node *node, size_t from, const char *name, bool searches) {
  const struct mapping *m = w->m;
  const char *text = node->text, *done = text + from;
  add_text(w, text, from);
  size_t prefix_len = w->out.len;

  for (const struct variable_use *use = node->uses; use; use = use->next) {
    if (use->start < from)
      continue;

    const char *value = tree_copy(&m->im->tree, text + use->start, use->len);
    if (m->im->compose.input->has_references && use->state == VARIABLE_SET && strstr(value, "${secrets.")) {
      add_plain(w, text, done, text + use->start, searches);
      done = text + use->start + use->len;
      buf_add_str(&w->out, value);
      w->has_references = true;
      continue;
    }

    const char *secret = secret_of(w, use, value);
    bool is_gap = w->gaps && is_unset(use);
    if (!secret && !is_gap && use->state != VARIABLE_REQUIRED)
      continue;

    add_plain(w, text, done, text + use->start, searches);
    done = text + use->start + use->len;
    if (secret) {
      add_variable_aliases(m, secret, use);
      add_reference(w, "secrets", secret);
    } else if (is_gap) {
      add_gap(w, use, value);
    } else {
      add_reference(w, "env", use->name);
    }
  }

  if (is_wholly_secret(w, name, text + from)) {
    w->out.len = prefix_len;
    json_array_clear(w->gaps);
    add_reference(w, "secrets", secret_keep_own(m->im, m->name, name, text + from, secret_part_is_unset(node, name)));
  } else {
    add_plain(w, text, done, text + strlen(text), searches);
  }
  return finish(w);
}

json_t *secret_text(const struct mapping *m, const struct tree_node *text, const char *name) {
  AUTO_JSON json_t *gaps = allocated(json_array());
  struct writer w = {.m = m, .out = BUF_INIT(TEXT_MAX), .escapes = true, .gaps = gaps};
  json_t *value = with_secrets(&w, text, 0, name, false);
  if (!json_array_size(gaps))
    return value;

  if (!w.has_references && secret_part_is_unset(text, name)) {
    json_array_insert_new(gaps, 0, new_gap(name, 0, json_string_length(value), true));
    secret_add_aliases(m->im, name, m->name, name);
  }
  json_object_set_new(secret_hint(m->im, "unset", m->name), name, json_pack("{s:O, s:O}", "text", value, "gaps", gaps));
  return value;
}

void hint_omitted_variable(const struct mapping *m, const char *name) {
  secret_add_aliases(m->im, name, m->name, name);
  json_object_set_new(secret_hint(m->im, "unset", m->name), name, json_pack("{s:[o]}", "gaps", new_gap(name, 0, 0, true)));
}

json_t *template_text(const struct mapping *m, const struct tree_node *text, const char *name, bool *ret_has_secrets) {
  struct writer w = {.m = m, .out = BUF_INIT(TEXT_MAX)};
  json_t *made = with_secrets(&w, text, 0, name, false);
  if (ret_has_secrets)
    *ret_has_secrets = w.has_references;
  return made;
}

/* ---- commands ---- */

/* "--admin-token" as a variable is named: ADMIN_TOKEN */
static const char *option_name(struct tree *tree, const char *option, size_t len) {
  size_t dashes = strspn(option, "-");
  char *name = tree_alloc(tree, len + 1);
  for (size_t i = dashes; i < len; i++)
    name[i - dashes] = option[i] >= 'a' && option[i] <= 'z' ? (char)(option[i] - 'a' + 'A') : option[i] == '-' || option[i] == '.' ? '_' : option[i];
  return name;
}

/* Secrets are also the values of options such as --password=X and --requirepass X. */
json_t *command_words(const struct mapping *m, const struct tree_node *words) {
  json_t *out = json_array();
  const char *option = NULL;
  for (size_t i = 0; i < words->count; i++) {
    const struct tree_node *word = words->entries[i].value;
    size_t len = strcspn(word->text, "= ");
    bool is_option = *word->text == '-' && word->text[len] != ' ', has_value = is_option && word->text[len];
    const char *name = is_option ? option_name(&m->im->tree, word->text, len) : option;
    struct writer w = {.m = m, .out = BUF_INIT(TEXT_MAX), .escapes = true};
    json_array_append_new(out, with_secrets(&w, word, has_value ? len + 1 : 0, is_option && !has_value ? NULL : name, i > 0));
    option = is_option && !has_value ? name : NULL;
  }
  return out;
}
