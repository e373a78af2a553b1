#include "orcactl/core/complete.h"

#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/json.h"
#include "common/spec/spec.h"
#include "orcactl/core/api.h"
#include "orcactl/core/ctl.h"
#include "orcactl/core/ctl_help.h"
#include "orcactl/core/foreign_verbs.h"
#include "orcactl/core/resource_names.h"

#define SECONDS 2
#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."

struct line {
  const struct ctl_command *command;  /* parsed from the words so far; NULL: no verb yet */
  const struct ctl_option *value_of;  /* the last word is this option's value */
  int args;                           /* number of arguments so far */
  const char *context, *first, *last; /* first: the first argument */
};

static void print_candidate(const struct line *line, const char *word, const char *what) {
  if (strncmp(word, line->last, strlen(line->last)) != 0)
    return;
  printf("%s\t%.*s\n", word, (int)strcspn(what, "\n"), what);
}

/* ---- parsing ---- */

static const struct ctl_command *command_named(const char *group, const char *word) {
  char name[80];
  if ((size_t)snprintf(name, sizeof name, "%s%s%s", group ? group : "", group ? " " : "", word) >= sizeof name)
    return NULL;
  return ctl_command_named(foreign_alias_resolve(foreign_aliases, name));
}

static bool is_below(const struct ctl_command *c, const char *group) {
  size_t len = strlen(group);
  return strncmp(c->name, group, len) == 0 && c->name[len] == ' ';
}

static const struct ctl_option *option_among(const struct ctl_option *list, size_t count, const char *word) {
  for (size_t i = 0; i < count && list[i].name; i++)
    if (word[1] == '-' ? strcmp(list[i].name, word + 2) == 0 : list[i].letter && list[i].letter == word[strlen(word) - 1])
      return &list[i];
  return NULL;
}

static const struct ctl_option *option_of(const struct line *line, const char *word) {
  const struct ctl_option *o = line->command ? option_among(line->command->options, CTL_OPTIONS_MAX, word) : NULL;
  return o ? o : option_among(ctl_globals, ctl_global_count, word);
}

static void read_word(struct line *line, const char *word) {
  if (line->value_of) {
    if (strcmp(line->value_of->name, "context") == 0)
      line->context = word;
    line->value_of = NULL;
  } else if (word[0] == '-' && word[1]) {
    const struct ctl_option *o = option_of(line, word);
    line->value_of = o && ctl_needs_value(o) ? o : NULL;
  } else {
    const struct ctl_command *sub = !line->command                                         ? command_named(NULL, word)
                                    : line->args == 0 && !strchr(line->command->name, ' ') ? command_named(line->command->name, word)
                                                                                           : NULL;
    if (sub)
      line->command = sub;
    else if (line->args++ == 0)
      line->first = word;
  }
}

/* ---- candidates ---- */

static void complete_options(const struct line *line) {
  const struct ctl_option *lists[] = {line->command ? line->command->options : NULL, ctl_globals};
  size_t counts[] = {line->command ? CTL_OPTIONS_MAX : 0, ctl_global_count};
  for (size_t k = 0; k < 2; k++)
    for (size_t i = 0; i < counts[k] && lists[k][i].name; i++) {
      char word[64];
      snprintf(word, sizeof word, "--%s", lists[k][i].name);
      print_candidate(line, word, lists[k][i].help);
    }
}

static void complete_verbs(const struct line *line, const char *group) {
  for (size_t i = 0; i < ctl_command_count; i++) {
    const struct ctl_command *c = &ctl_commands[i];
    if (group ? is_below(c, group) : !strchr(c->name, ' '))
      print_candidate(line, group ? c->name + strlen(group) + 1 : c->name, c->summary);
  }
}

/* Prints only valid names, which contain no special characters of the shell. */
static void complete_name(void *arg, const char *project, const char *name) {
  const struct line *line = arg;
  char full[160];
  if (strspn(name, NAME_LETTERS) != strlen(name))
    return;
  snprintf(full, sizeof full, "%s/%s", project, name);
  if (strchr(line->last, '/') && spec_name_valid(project))
    print_candidate(line, full, "");
  else
    print_candidate(line, name, spec_name_valid(project) ? project : "");
}

static void complete_names(struct line *line, const struct resource_source *source) {
  struct ctl ctl = {.command = line->command, .context_name = line->context};
  struct err err;
  json_t *reply;
  alarm(SECONDS); /* ends this process, so that the shell never waits longer */
  if (api_call(&ctl, "GET", source->path, NULL, &reply, &err) == 0) {
    resource_names_each(source, reply, complete_name, line);
    json_decref(reply);
  }
  alarm(0);
  api_end(&ctl);
}

static void complete_contexts(const struct line *line) {
  struct err err;
  json_t *all = context_all(&err), *one;
  const char *name;
  if (!all)
    return;
  json_object_foreach(json_object_get(all, "contexts"), name, one) {
    if (spec_name_valid(name))
      print_candidate(line, name, json_text(one, "url"));
  }
  json_decref(all);
}

/* The word of `args` for argument n: in "NAME N", argument 1 is "N"; a last word with "..." repeats. */
static size_t arg_at(const char *args, int at, const char **ret) {
  const char *p = args;
  size_t len = strcspn(p, " ");
  while (at-- > 0 && p[len] == ' ') {
    p += len + 1;
    len = strcspn(p, " ");
    if (at >= 0 && !p[len] && !(len > 3 && strstr(p, "...")))
      return 0;
  }
  while (len && (*p == '[' || *p == '<'))
    p++, len--;
  *ret = p;
  return strspn(p, "ABCDEFGHIJKLMNOPQRSTUVWXYZ");
}

static void complete_arguments(struct line *line) {
  const struct ctl_command *c = line->command;
  const char *arg = "";
  size_t len = c->max_args >= 0 && line->args >= c->max_args ? 0 : arg_at(c->args, line->args, &arg);
  if (len == 4 && strncmp(arg, "NAME", len) == 0) {
    if (resource_source(c))
      complete_names(line, resource_source(c));
    else if (is_below(c, "context"))
      complete_contexts(line);
  } else if (len && c->run == cmd_help) {
    complete_verbs(line, line->args ? line->first : NULL);
  } else if (len == 4 && strncmp(arg, "FILE", len) == 0) {
    printf(":files\n");
  } else if (len == 5 && strncmp(arg, "SHELL", len) == 0) {
    print_candidate(line, "bash", "shell");
    print_candidate(line, "fish", "shell");
    print_candidate(line, "zsh", "shell");
  }
}

static void complete_value(const struct line *line) {
  static const struct {
    const char *command, *value, *words[4]; /* command NULL: any */
  } known[] = {{NULL, "FORMAT", {"table", "wide", "json", NULL}},
               {"install-service", "ROLE", {"master", "worker", NULL}},
               {"user invite", "ROLE", {"admin", "deployer", "viewer", NULL}},
               {"user update", "ROLE", {"admin", "deployer", "viewer", NULL}},
               {"token create", "ROLE", {"admin", "deployer", "viewer", NULL}},
               {"top", "BY", {"cpu", "memory", "requests", NULL}}};
  const char *value = line->value_of->value, *command = line->command ? line->command->name : "";
  if (strcmp(line->value_of->name, "context") == 0)
    complete_contexts(line);
  else if (strcmp(value, "DIR") == 0 || strcmp(value, "FILE") == 0 || strcmp(value, "SOCKET") == 0)
    printf(":files\n");
  for (size_t i = 0; i < sizeof known / sizeof *known; i++)
    if (strcmp(value, known[i].value) == 0 && (!known[i].command || strcmp(command, known[i].command) == 0))
      for (size_t k = 0; known[i].words[k]; k++)
        print_candidate(line, known[i].words[k], line->value_of->name);
}

int complete_print(int argc, char **argv) {
  struct line line = {.last = argc ? argv[argc - 1] : ""};
  int quiet = open("/dev/null", O_WRONLY | O_CLOEXEC);
  if (quiet >= 0)
    dup2(quiet, STDERR_FILENO);
  bool words_only = false;
  for (int i = 0; i + 1 < argc; i++)
    if (words_only || strcmp(argv[i], "--") != 0)
      read_word(&line, argv[i]);
    else
      words_only = true;
  if (words_only || (line.command && line.args > 1 && strstr(line.command->args, "COMMAND...")))
    printf(":files\n"); /* for the command to run */
  else if (line.value_of)
    complete_value(&line);
  else if (line.last[0] == '-')
    complete_options(&line);
  else if (!line.command && line.args == 0)
    complete_verbs(&line, NULL);
  else if (line.command) {
    if (line.args == 0 && !strchr(line.command->name, ' '))
      complete_verbs(&line, line.command->name);
    if (line.command->run)
      complete_arguments(&line);
  }
  return CTL_OK;
}
