/* A command in one text becomes words, as Compose splits it: by blanks, with quotes and backslashes. No shell runs it, so it ends at the first
 * unquoted ; & | < or >. */
#include <string.h>

#include "common/compose/shape.h"

struct splitter {
  struct compose *c;
  const struct tree_node *text;
  struct tree_node *words;
  struct buf word;
  bool begun;
  const struct variable_use *next; /* of the text: the first that does not lie behind */
  const struct variable_use *uses; /* of the word */
  struct variable_use *last;
  const struct variable_use *last_of; /* what `last` is a part of */
};

/* The byte comes from position `at` of the text. A variable whose value has blanks or quotes is in several words, each with its part. */
static void add_byte(struct splitter *s, char byte, size_t at) {
  while (s->next && s->next->start + s->next->len <= at)
    s->next = s->next->next;
  if (s->next && s->next->start <= at) {
    if (s->last_of != s->next) {
      struct variable_use *use = tree_alloc(s->c->tree, sizeof *use);
      *use = (struct variable_use){.name = s->next->name, .state = s->next->state, .start = s->word.len};
      *(s->last ? &s->last->next : &s->uses) = use;
      s->last = use;
      s->last_of = s->next;
    }
    s->last->len++;
  }
  buf_add_byte(&s->word, (uint8_t)byte);
  s->begun = true;
}

static void end_word(struct splitter *s) {
  struct tree_node *word = tree_new_text(s->c->tree, s->text, tree_take_buf(s->c->tree, &s->word));
  word->uses = s->uses;
  if (s->begun)
    tree_add(s->c->tree, s->words, word);
  s->word = BUF_INIT(COMPOSE_TEXT_MAX);
  s->begun = false;
  s->uses = s->last_of = s->last = NULL;
}

/* `open` is what the character stands in: a quote, a backtick, ( for $(…), or 0. Returns that for the next one. Backticks and $(…) stay in the word.
 */
static char add_character(struct splitter *s, char open, size_t at) {
  char ch = s->text->text[at];
  bool in_quotes = open == '"' || open == '\'';
  if (in_quotes ? ch == open : !open && (ch == '"' || ch == '\'')) {
    s->begun = true;
    return open ? 0 : ch;
  }
  if (open == '`' && (ch == '"' || ch == '\''))
    return open;
  add_byte(s, ch, at);
  if ((open == '`' && ch == '`') || (open == '(' && ch == ')'))
    return 0;
  return !open && (ch == '`' || ch == '(') ? ch : open;
}

const struct tree_node *short_command(struct compose *c, const struct tree_node *node) {
  if (node->type != TREE_TEXT)
    return node;
  struct splitter s = {.c = c, .text = node, .words = tree_new(c->tree, TREE_LIST, node), .word = BUF_INIT(COMPOSE_TEXT_MAX), .next = node->uses};
  const char *text = node->text, *wrong = NULL;
  char open = 0;
  size_t at = 0;
  for (; text[at] && !wrong && !c->tree->too_large && (open || !strchr(";&|<>", text[at])); at++) {
    if (text[at] == '\\' && open != '\'' && text[at + 1]) {
      at++;
      add_byte(&s, text[at] == 't' ? '\t' : text[at] == 'n' ? '\n' : text[at], at);
    } else if (text[at] == '\\' && open != '\'') {
      wrong = "it ends with a backslash";
    } else if (!open && strchr(" \t\r\n", text[at])) {
      end_word(&s);
    } else if (!open && (text[at] == ')' || (text[at] == '(' && (!s.word.len || s.word.data[s.word.len - 1] != '$')))) {
      wrong = "it contains an unquoted parenthesis";
    } else {
      open = add_character(&s, open, at);
    }
  }
  if (text[at] == '>' && s.word.len && strchr("0123456789", *s.word.data)) /* 2>&1 */
    s.begun = false;
  end_word(&s);
  if (wrong || open)
    return compose_refuse(c, node, "cannot split the command into arguments because %s: use a list", wrong ? wrong : "a quote is not closed");
  if (text[at])
    compose_note(c, node, "", "command", false,
                 tree_printf(c->tree, "the command is truncated at %c, as in Compose, because it is not run in a shell", text[at]),
                 "to use a shell, specify [\"sh\", \"-c\", \"…\"]");
  return s.words;
}
