#include "orcactl/core/manual.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdio.h>

#include "common/cleanup.h"
#include "common/packages/version.h"
#include "orcactl/core/ctl_help.h"

/* Prints text as roff: escapes requests and hyphens, and prints `this` in bold. */
static void print_text(const char *text) {
  bool bold = false, at_start = true;
  for (const char *p = text; *p; p++) {
    if (at_start && (*p == '.' || *p == '\''))
      fputs("\\&", stdout);
    at_start = *p == '\n';
    if (*p == '`') {
      bold = !bold;
      fputs(bold ? "\\fB" : "\\fR", stdout);
    } else if (*p == '\\') {
      fputs("\\e", stdout);
    } else if (*p == '-') {
      fputs("\\-", stdout);
    } else {
      putchar(*p);
    }
  }
}

static void print_option(const struct ctl_option *o) {
  printf(".TP\n");
  if (o->letter)
    printf("\\fB\\-%c\\fR, ", o->letter);
  printf("\\fB\\-\\-");
  print_text(o->name);
  printf("\\fR");
  if (o->value) {
    printf("%s\\fI", ctl_needs_value(o) ? " " : "");
    print_text(o->value);
    printf("\\fR");
  }
  printf("\n");
  print_text(o->help);
  printf("\n");
}

static void print_examples(const char *examples) {
  printf(".PP\nExamples:\n.PP\n.nf\n.RS\n");
  print_text(examples);
  printf("\n.RE\n.fi\n");
}

static void print_command(const struct ctl_command *c) {
  printf(".SS \"orcactl ");
  print_text(c->name);
  if (*c->args) {
    printf(" ");
    print_text(c->args);
  }
  printf("\"\n");
  putchar(toupper((unsigned char)*c->summary));
  print_text(c->summary + 1);
  printf(".\n");
  if (c->details) {
    printf(".PP\n");
    print_text(c->details);
    printf("\n");
  }

  AUTO_BUF struct buf aliases = BUF_INIT(4096);
  ctl_list_aliases(c, &aliases);
  if (aliases.len) {
    printf(".PP\nAliases: ");
    print_text(buf_str(&aliases));
    printf("\n");
  }

  for (size_t i = 0; i < CTL_OPTIONS_MAX && c->options[i].name; i++)
    print_option(&c->options[i]);
  if (c->examples)
    print_examples(c->examples);
}

static void print_entries(const char *title, const struct ctl_help_entry *entries) {
  printf(".SH %s\n", title);
  for (const struct ctl_help_entry *entry = entries; entry->name; entry++) {
    printf(".TP\n.B %s\n", entry->name);
    print_text(entry->text);
    printf("\n");
  }
}

int manual_print(void) {
  printf(".TH ORCACTL 1 \"\" \"orca %s\" \"orca\"\n", orca_version);
  printf(
      ".SH NAME\norcactl \\- deploy and manage containers on an orca cluster\n"
      ".SH SYNOPSIS\n.B orcactl\n.I COMMAND\n.RI [ NAME \" ...] [options]\"\n"
      ".SH DESCRIPTION\norcactl is the command-line client for orca. It sets up clusters, deploys services and manages them through the REST API.\n"
      ".SH OPTIONS\nGlobal options can appear before or after the command.\n");
  for (size_t i = 0; i < ctl_global_count; i++)
    print_option(&ctl_globals[i]);
  print_entries("ARGUMENTS", ctl_topics);

  printf(".SH COMMANDS\n");
  for (size_t i = 0; i < ctl_command_count; i++)
    print_command(&ctl_commands[i]);

  print_entries("EXIT STATUS", ctl_exit_codes);
  print_entries("ENVIRONMENT", ctl_variables);
  print_entries("FILES", ctl_files);
  printf(".SH SEE ALSO\n.BR orca (7),\n.BR orca-apiserver (8)\n");
  return CTL_OK;
}
