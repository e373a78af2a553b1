#include "orcactl/core/reference.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orcactl/core/ctl_help.h"
#include "orcactl/terminal/text.h"

/* Character references are the only escapes that GitHub and MkDocs both accept for all of these characters. */
static void print_text(const char *text) {
  bool in_code = false;
  for (const char *at = text; *at; at++) {
    in_code ^= *at == '`';
    if (!in_code && strchr("<>*[|$&", *at))
      printf("&#%d;", *at);
    else
      putchar(*at == '\n' ? ' ' : *at);
  }
}

static void print_last_cell(const char *text) {
  printf(" | ");
  print_text(text);
  puts(" |");
}

static void print_options(const struct ctl_option *options, size_t count) {
  puts("\n| Option | Description |\n|---|---|");
  for (const struct ctl_option *o = options; o < options + count && o->name; o++) {
    printf("| ");
    if (o->letter)
      printf("`-%c`, ", o->letter);
    printf("`--%s%s%s`", o->name, ctl_needs_value(o) ? " " : "", o->value ? o->value : "");
    print_last_cell(o->help);
  }
}

static void print_entries(const char *title, const char *column, const struct ctl_help_entry *entries) {
  printf("\n## %s\n\n| %s | Description |\n|---|---|\n", title, column);
  for (const struct ctl_help_entry *entry = entries; entry->name; entry++) {
    printf("| `%s`", entry->name);
    print_last_cell(entry->text);
  }
}

static void print_link(const struct ctl_command *c) {
  printf("[%s](#orcactl-", c->name);
  for (const char *at = c->name; *at; at++)
    putchar(*at == ' ' ? '-' : *at);
  putchar(')');
}

static void print_subcommands(const struct ctl_command *group) {
  puts("\n| Command | Description |\n|---|---|");
  for (size_t i = 0; i < ctl_command_count; i++) {
    if (!ctl_sub_verb(&ctl_commands[i], group->name))
      continue;

    printf("| ");
    print_link(&ctl_commands[i]);
    print_last_cell(ctl_commands[i].summary);
  }
}

static void print_command(const struct ctl_command *c) {
  printf("\n### orcactl %s\n\n%c", c->name, toupper((unsigned char)*c->summary));
  print_text(c->summary + 1);
  printf(".\n\n```text\nUsage: ");
  ctl_print_usage(c, stdout);
  puts("\n```");

  if (c->details) {
    putchar('\n');
    print_text(c->details);
    putchar('\n');
  }

  AUTO_BUF struct buf aliases = BUF_INIT(4096);
  ctl_list_aliases(c, &aliases);
  if (aliases.len)
    printf("\nAliases: %s\n", buf_str(&aliases));

  if (c->options[0].name)
    print_options(c->options, CTL_OPTIONS_MAX);
  if (c->run)
    printf("\nExamples:\n\n```sh\n%s\n```\n", c->examples);
  else
    print_subcommands(c);
}

static void print_index_row(const struct ctl_help_entry *section) {
  const char *separator = " | ";
  printf("| %s", section->name);
  for (size_t i = 0; i < ctl_command_count; i++) {
    if (!text_has_word(section->text, ctl_commands[i].name))
      continue;

    fputs(separator, stdout);
    print_link(&ctl_commands[i]);
    separator = ", ";
  }
  puts(" |");
}

static void print_section(const struct ctl_help_entry *section) {
  printf("\n## %s\n", section->name);
  for (size_t i = 0; i < ctl_command_count; i++) {
    AUTO_FREE char *first_word = xstrndup(ctl_commands[i].name, strcspn(ctl_commands[i].name, " "));
    if (text_has_word(section->text, first_word))
      print_command(&ctl_commands[i]);
  }
}

int reference_print(void) {
  puts("# Command reference\n\n<!-- Generated from orcactl/core/commands.c by `make docs`. Do not edit. -->\n\n"
       "`orcactl` is the command-line interface (CLI) for orca. Run `orcactl COMMAND --help` to read this help in a terminal.\n\n"
       "| Topic | Commands |\n|---|---|");
  for (const struct ctl_help_entry *section = ctl_sections; section->name; section++)
    print_index_row(section);

  puts("\n## Global options\n\nGlobal options can appear before or after the command.");
  print_options(ctl_globals, ctl_global_count);
  for (const struct ctl_help_entry *topic = ctl_topics; topic->name; topic++) {
    printf("\n## %s\n\n", topic->name);
    print_text(topic->text);
    putchar('\n');
  }

  print_entries("Exit codes", "Code", ctl_exit_codes);
  print_entries("Environment variables", "Variable", ctl_variables);
  print_entries("Files", "Path", ctl_files);
  for (const struct ctl_help_entry *section = ctl_sections; section->name; section++)
    print_section(section);
  return fflush(stdout) == 0 ? CTL_OK : CTL_FAILED;
}
