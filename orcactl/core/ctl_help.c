#include "orcactl/core/ctl_help.h"

#include <assert.h>
#include <ctype.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orcactl/core/foreign_verbs.h"
#include "orcactl/terminal/text.h"

#define LEFT 27 /* width of the left column */
#define COMMON_LEFT 10
#define USAGE "Usage: orcactl COMMAND [options]"
#define MORE_HELP "Run `orcactl COMMAND --help` for options and examples."

static unsigned help_width(const struct ctl *ctl) {
  return !ctl->width || ctl->width > 100 ? 100 : ctl->width < 40 ? 40 : ctl->width;
}

static void print_text(const struct ctl *ctl, const char *text) {
  struct buf b = BUF_INIT((size_t)1 << 16);
  text_wrap(text, 0, 0, help_width(ctl), &b);
  puts(buf_str(&b));
  buf_free(&b);
}

static void print_columns(const struct ctl *ctl, unsigned left_width, const char *left, const char *right) {
  AUTO_BUF struct buf b = BUF_INIT((size_t)1 << 16);
  unsigned indent = left_width + 3;
  if (strlen(left) > left_width)
    buf_printf(&b, "  %s\n%*s", left, (int)indent, "");
  else
    buf_printf(&b, "  %-*s ", (int)left_width, left);

  text_wrap(right, indent, indent, help_width(ctl), &b);
  puts(buf_str(&b));
}

static void print_option(const struct ctl *ctl, const struct ctl_option *o) {
  char left[64];
  snprintf(left, sizeof left, "%c%c%s--%s%s%s", o->letter ? '-' : ' ', o->letter ? o->letter : ' ', o->letter ? ", " : "  ", o->name,
           ctl_needs_value(o) ? " " : "", o->value ? o->value : "");
  print_columns(ctl, LEFT, left, o->help);
}

static void print_globals(const struct ctl *ctl) {
  printf("\nGlobal options:\n");
  for (size_t i = 0; i < ctl_global_count; i++)
    print_option(ctl, &ctl_globals[i]);
}

const char *ctl_sub_verb(const struct ctl_command *c, const char *group) {
  size_t len = strlen(group);
  return strncmp(c->name, group, len) == 0 && c->name[len] == ' ' ? c->name + len + 1 : NULL;
}

static void print_command(const struct ctl *ctl, const struct ctl_command *c) {
  char left[60];
  snprintf(left, sizeof left, "%s%s%s", c->name, *c->args ? " " : "", c->args);
  print_columns(ctl, LEFT, left, c->summary);
}

void ctl_list_subs(const char *group, struct buf *to) {
  const char *comma = "", *sub;
  for (size_t i = 0; i < ctl_command_count; i++)
    if ((sub = ctl_sub_verb(&ctl_commands[i], group))) {
      buf_printf(to, "%s%s", comma, sub);
      comma = ", ";
    }
}

/* "  secrets VERB         sealed values: set, list, rm" */
static void print_group(const struct ctl *ctl, const struct ctl_command *head) {
  struct buf b = BUF_INIT((size_t)1 << 16);
  buf_printf(&b, "%s: ", head->summary);
  ctl_list_subs(head->name, &b);
  print_columns(ctl, LEFT, head->name, buf_str(&b));
  buf_free(&b);
}

void ctl_print_usage(const struct ctl_command *c, FILE *to) {
  fprintf(to, "orcactl %s%s%s%s", c->name, c->options[0].name || !c->run ? " [options]" : "", *c->args ? " " : "", c->args);
}

static bool is_grouped(const struct ctl_command *c) {
  for (size_t i = 0; i < ctl_command_count; i++)
    if (!ctl_commands[i].run && ctl_sub_verb(c, ctl_commands[i].name))
      return true;
  return false;
}

static void print_section(const struct ctl *ctl, const char *title, const char *verbs) {
  bool headed = false;
  for (size_t i = 0; i < ctl_command_count; i++) {
    const struct ctl_command *c = &ctl_commands[i];
    bool elsewhere = false;
    for (size_t k = 0; ctl_sections[k].name; k++)
      elsewhere |= text_has_word(ctl_sections[k].text, c->name);
    if (is_grouped(c) || (verbs ? !text_has_word(verbs, c->name) : elsewhere))
      continue;
    if (!headed)
      printf("\n%s:\n", title);
    headed = true;
    if (c->run)
      print_command(ctl, c);
    else
      print_group(ctl, c);
  }
}

const struct ctl_command *ctl_command_named(const char *name) {
  for (size_t i = 0; i < ctl_command_count; i++)
    if (strcmp(ctl_commands[i].name, name) == 0)
      return &ctl_commands[i];
  return NULL;
}

void ctl_list_aliases(const struct ctl_command *c, struct buf *to) {
  for (const struct foreign_alias *alias = foreign_aliases; alias->word; alias++)
    if (strcmp(alias->command, c->name) == 0 || ctl_sub_verb(c, alias->command))
      buf_printf(to, "%s`orcactl %s%s`", to->len ? ", " : "", alias->word, c->name + strlen(alias->command));

  const char *space = strchr(c->name, ' ');
  for (const struct foreign_alias *alias = foreign_subcommand_aliases; space && alias->word; alias++)
    if (strcmp(alias->command, space + 1) == 0)
      buf_printf(to, "%s`orcactl %.*s %s`", to->len ? ", " : "", (int)(space - c->name), c->name, alias->word);
}

void ctl_help_common(const struct ctl *ctl) {
  static const char *const common[] = {"setup", "login",   "plan",  "deploy",   "status", "logs",    "explain", "open",
                                       "shell", "restart", "scale", "rollback", "down",   "secrets", "db",      "backup"};

  puts(USAGE "\n\nCommon commands:");
  for (size_t i = 0; i < sizeof common / sizeof *common; i++) {
    const struct ctl_command *c = ctl_command_named(common[i]);
    assert(c);
    print_columns(ctl, COMMON_LEFT, c->name, c->summary);
  }

  putchar('\n');
  print_text(ctl, "Run `orcactl help --all` for all commands and global options.");
  print_text(ctl, MORE_HELP);
}

void ctl_help_all(const struct ctl *ctl) {
  puts(USAGE);
  for (const struct ctl_help_entry *section = ctl_sections; section->name; section++)
    print_section(ctl, section->name, section->text);
  print_section(ctl, "Other", NULL);
  print_globals(ctl);

  puts("\nExit codes:");
  for (const struct ctl_help_entry *code = ctl_exit_codes; code->name; code++)
    print_columns(ctl, 2, code->name, code->text);

  for (const struct ctl_help_entry *topic = ctl_topics; topic->name; topic++) {
    putchar('\n');
    print_text(ctl, topic->text);
  }

  putchar('\n');
  print_text(ctl, MORE_HELP);
}

static void print_examples(const struct ctl *ctl, const char *examples) {
  printf("\nExamples:\n");
  for (const char *at = examples; *at; at += *at == '\n') {
    char line[200];
    size_t len = strcspn(at, "\n");
    struct buf b = BUF_INIT(4096);
    snprintf(line, sizeof line, "%.*s", (int)len, at);
    text_wrap(line, 2, 6, help_width(ctl), &b);
    printf("  %s\n", buf_str(&b));
    buf_free(&b);
    at += len;
  }
}

void ctl_help_one(const struct ctl *ctl, const struct ctl_command *c) {
  AUTO_FREE char *summary = xasprintf("%c%s.", toupper((unsigned char)*c->summary), c->summary + 1);
  fputs("Usage: ", stdout);
  ctl_print_usage(c, stdout);
  printf("\n\n");
  print_text(ctl, summary);
  if (c->details) {
    printf("\n");
    print_text(ctl, c->details);
  }
  if (c->options[0].name || !c->run)
    puts(c->run ? "\nOptions:" : "\nCommands:");
  for (size_t i = 0; !c->run && i < ctl_command_count; i++)
    if (ctl_sub_verb(&ctl_commands[i], c->name))
      print_command(ctl, &ctl_commands[i]);
  for (size_t i = 0; i < CTL_OPTIONS_MAX && c->options[i].name; i++)
    print_option(ctl, &c->options[i]);
  print_globals(ctl);
  if (!c->run)
    printf("\nRun `orcactl %s COMMAND --help` for details.\n", c->name);
  else if (c->examples)
    print_examples(ctl, c->examples);
}
