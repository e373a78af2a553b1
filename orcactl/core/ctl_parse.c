/* Reads the command line: finds the verb, its options and its arguments, and suggests the nearest name for an unknown one. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "orcactl/core/ctl.h"
#include "orcactl/core/ctl_help.h"
#include "orcactl/core/foreign_verbs.h"

/* Accepted before and after the verb. */
const struct ctl_option ctl_globals[] = {
    {"context", 0, "NAME", "cluster to connect to (default: $ORCA_URL, $ORCA_CONTEXT, then the current context)"},
    {"directory", 'C', "DIR", "infra directory (default: $ORCA_DIR, then the nearest directory with a cluster.toml, searching upward, then ./infra)"},
    {"output", 'o', "FORMAT", "output format: table, wide or json"},
    {"yes", 'y', NULL, "skip confirmation prompts"},
    {"help", 'h', NULL, "show help for a command"},
};
#define GLOBAL_COUNT (sizeof ctl_globals / sizeof *ctl_globals)
const size_t ctl_global_count = GLOBAL_COUNT;

/* ---- parsing ---- */

/* Optimal string alignment: one for an insertion, a deletion, another letter, or two neighbours swapped. */
static unsigned distance(const char *a, const char *b) {
  size_t la = strlen(a), lb = strlen(b);
  enum { MAX = 63 };
  if (la > MAX || lb > MAX)
    return MAX;
  unsigned rows[3][MAX + 1];
  for (size_t j = 0; j <= lb; j++)
    rows[0][j] = (unsigned)j;
  for (size_t i = 1; i <= la; i++) {
    unsigned *now = rows[i % 3], *above = rows[(i + 2) % 3], *before = rows[(i + 1) % 3];
    now[0] = (unsigned)i;
    for (size_t j = 1; j <= lb; j++) {
      unsigned best = above[j - 1] + (a[i - 1] != b[j - 1]);
      if (above[j] + 1 < best)
        best = above[j] + 1;
      if (now[j - 1] + 1 < best)
        best = now[j - 1] + 1;
      if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1] && before[j - 2] + 1 < best)
        best = before[j - 2] + 1;
      now[j] = best;
    }
  }
  return rows[la % 3][lb];
}

const char *ctl_nearest(const char *text, const char *(*name)(const void *list, size_t i), const void *list) {
  const char *best = NULL, *one;
  unsigned least = ((unsigned)strlen(text) + 2) / 3 + 1; /* one edit for up to three letters, then one more for each three */
  for (size_t i = 0; (one = name(list, i)); i++) {
    unsigned d = distance(text, one);
    if (d < least && d < strlen(text)) {
      least = d;
      best = one;
    }
  }
  return best;
}

static const char *verb_name(const void *list, size_t i) {
  (void)list;
  for (size_t k = 0; k < ctl_command_count; k++)
    if (!strchr(ctl_commands[k].name, ' ') && i-- == 0)
      return ctl_commands[k].name;
  return NULL;
}

/* Stricter than ctl_nearest(): among this many commands, most English words are a few edits away from an unrelated one. */
static const char *correct_typo(const char *word, const char *(*name)(const void *list, size_t i), const void *list) {
  const char *nearest = ctl_nearest(word, name, list);
  size_t len = strlen(word);
  if (!nearest || (len < 5 && *nearest != *word))
    return NULL;

  unsigned allowed = len >= 8 && *nearest == *word ? 2 : 1;
  return distance(word, nearest) <= allowed ? nearest : NULL;
}

/* Finds a command by one word, which may be an alias: `orcactl "secrets set"` is invalid. */
static const struct ctl_command *find_command(const char *word) {
  return strchr(word, ' ') ? NULL : ctl_command_named(foreign_alias_resolve(foreign_aliases, word));
}

/* The valid options: the command's, then the global ones. */
static const struct ctl_option *option_at(const struct ctl *ctl, size_t i) {
  size_t own = 0;
  while (ctl->command && own < CTL_OPTIONS_MAX && ctl->command->options[own].name)
    own++;
  if (i < own)
    return &ctl->command->options[i];
  return i - own < GLOBAL_COUNT ? &ctl_globals[i - own] : NULL;
}

static const char *option_name(const void *list, size_t i) {
  const struct ctl_option *o = option_at(list, i);
  return o ? o->name : NULL;
}

static int set_output(struct ctl *ctl, const char *value) {
  if (strcmp(value, "table") == 0)
    ctl->output = CTL_TABLE;
  else if (strcmp(value, "wide") == 0)
    ctl->output = CTL_WIDE;
  else if (strcmp(value, "json") == 0)
    ctl->output = CTL_JSON;
  else
    return ctl_usage(ctl, "-o %s: expected table, wide or json", value);
  return CTL_OK;
}

static int set_option(struct ctl *ctl, const struct ctl_option *o, const char *value, bool *help) {
  if (ctl->command && o >= ctl->command->options && o < ctl->command->options + CTL_OPTIONS_MAX) {
    ctl->values[o - ctl->command->options] = value;
    if (ctl->given_count == CTL_GIVEN_MAX)
      return ctl_usage(ctl, "too many options");
    ctl->given[ctl->given_count].option = o;
    ctl->given[ctl->given_count++].value = value;
    return CTL_OK;
  }
  switch (o - ctl_globals) {
  case 0:
    if (!*value) /* from an unset variable: don't use the current context instead */
      return ctl_usage(ctl, "--context is empty: specify a name from `orcactl context list`");
    ctl->context_name = value;
    break;
  case 1:
    ctl->dir = value;
    break;
  case 2:
    return set_output(ctl, value);
  case 3:
    ctl->yes = true;
    break;
  default:
    *help = true;
  }
  return CTL_OK;
}

static int parse_long(struct ctl *ctl, int argc, char **argv, int *at, bool *help) {
  const char *text = argv[*at] + 2, *equals = strchr(text, '=');
  size_t len = equals ? (size_t)(equals - text) : strlen(text);
  const struct ctl_option *o;
  for (size_t i = 0; (o = option_at(ctl, i)); i++)
    if (strlen(o->name) == len && strncmp(o->name, text, len) == 0)
      break;
  if (!o) {
    char name[64];
    snprintf(name, sizeof name, "%.*s", (int)len, text);
    const char *near = ctl_nearest(name, option_name, ctl);
    return near ? ctl_usage(ctl, "unknown option --%s: did you mean --%s?", name, near) : ctl_usage(ctl, "unknown option --%s", name);
  }
  const char *value = "";
  if (o->value && equals)
    value = equals + 1;
  else if (ctl_needs_value(o) && *at + 1 < argc)
    value = argv[++*at];
  else if (ctl_needs_value(o))
    return ctl_usage(ctl, "--%s requires a value: --%s %s", o->name, o->name, o->value);
  else if (equals)
    return ctl_usage(ctl, "--%s does not take a value", o->name);
  return set_option(ctl, o, value, help);
}

/* -f, -wf, -C DIR, -ojson */
static int parse_short(struct ctl *ctl, int argc, char **argv, int *at, bool *help) {
  for (const char *p = argv[*at] + 1; *p; p++) {
    const struct ctl_option *o;
    for (size_t i = 0; (o = option_at(ctl, i)); i++)
      if (o->letter == *p)
        break;
    if (!o)
      return ctl_usage(ctl, "unknown option -%c", *p);
    if (!ctl_needs_value(o)) {
      if (set_option(ctl, o, "", help) != CTL_OK)
        return CTL_USAGE;
      continue;
    }
    if (!p[1] && *at + 1 >= argc)
      return ctl_usage(ctl, "-%c requires a value: -%c %s", *p, *p, o->value);
    return set_option(ctl, o, p[1] ? p + 1 : argv[++*at], help);
  }
  return CTL_OK;
}

static const char *sub_name(const void *group, size_t i) {
  const char *sub;
  for (size_t k = 0; k < ctl_command_count; k++)
    if ((sub = ctl_sub_verb(&ctl_commands[k], group)) && i-- == 0)
      return sub;
  return NULL;
}

static const struct ctl_command *find_sub(const char *group, const char *word) {
  const char *sub;
  for (size_t i = 0; i < ctl_command_count; i++)
    if ((sub = ctl_sub_verb(&ctl_commands[i], group)) && strcmp(sub, word) == 0)
      return &ctl_commands[i];
  return NULL;
}

static int unknown_sub(struct ctl *ctl, const char *group, const char *word) {
  const char *advice = foreign_hint_find(group, word), *typed = ctl->alias ? ctl->alias : group;
  if (advice)
    return ctl_usage(ctl, "unknown command `%s %s`: %s", typed, word, advice);

  const char *near = correct_typo(word, sub_name, group);
  if (near)
    return ctl_usage(ctl, "unknown command `%s %s`: did you mean `%s %s`?", typed, word, group, near);

  AUTO_BUF struct buf subs = BUF_INIT((size_t)1 << 16);
  ctl_list_subs(group, &subs);
  if (strcmp(typed, "env") == 0)
    return ctl_usage(ctl, "unknown command `env %s`: %s. `env` is an alias of `preview` (%s)", word, foreign_hint_find(NULL, "config"),
                     buf_str(&subs));
  if (!subs.len)
    return ctl_usage(ctl, "unknown command `%s %s`: `%s` has no subcommands", typed, word, group);
  return ctl_usage(ctl, "unknown command `%s %s`: expected one of %s", typed, word, buf_str(&subs));
}

static int unknown_command(struct ctl *ctl, const char *word) {
  const char *advice = foreign_hint_find(NULL, word);
  if (advice)
    return ctl_usage(ctl, "unknown command `%s`: %s", word, advice);

  AUTO_FREE char *topic = xstrndup(word, strcspn(word, ":"));
  const char *near = correct_typo(topic, verb_name, NULL);
  return near ? ctl_usage(ctl, "unknown command `%s`: did you mean `%s`?", word, near) : ctl_usage(ctl, "unknown command `%s`", word);
}

/* Parses a word: a verb, the second word of a verb, or an argument. */
static int parse_word(struct ctl *ctl, char *word) {
  const char *group = ctl->group;
  ctl->group = NULL;
  if (group && ctl->command) {
    const struct ctl_command *sub = find_sub(group, word);
    if (!sub)
      sub = find_sub(group, foreign_alias_resolve(foreign_subcommand_aliases, word));
    if (sub) {
      ctl->command = sub;
      return CTL_OK;
    }
    if (!ctl->command->run)
      return unknown_sub(ctl, group, word);
  }
  if (ctl->command && !ctl->command->max_args && strcmp(word, "ls") == 0) /* `nodes ls` */
    return CTL_OK;
  if (ctl->command) {
    ctl->argv[ctl->argc++] = word;
    return CTL_OK;
  }

  ctl->command = find_command(word);
  if (!ctl->command)
    return unknown_command(ctl, word);

  const char *name = ctl->command->name;
  ctl->group = sub_name(name, 0) ? name : NULL;
  ctl->alias = strcmp(name, word) != 0 ? word : NULL;
  return CTL_OK;
}

/* Whether the rest belongs to the command: in `orcactl exec api ls -l`, -l is an option of ls. */
static bool after_command(const struct ctl *ctl) {
  if (!ctl->command || !strstr(ctl->command->args, "COMMAND..."))
    return false;

  int before_command = ctl_flag(ctl, "service") ? 0 : 1; /* NAME or IMAGE */
  return ctl->argc > before_command;
}

int ctl_parse(struct ctl *ctl, int argc, char **argv, bool *ret_stop) {
  bool help = false, words_only = false;
  static char version[] = "version";
  *ret_stop = true;
  ctl->argv = argv + 1; /* arguments are moved to the front of argv, over words that were parsed */
  for (int i = 1; i < argc; i++) {
    int rc;
    if (words_only || after_command(ctl) || argv[i][0] != '-' || !argv[i][1])
      rc = parse_word(ctl, argv[i]);
    else if (strcmp(argv[i], "--") == 0)
      words_only = true, rc = CTL_OK;
    else if (strcmp(argv[i], "--version") == 0 && !ctl->command)
      rc = parse_word(ctl, version);
    else if (argv[i][1] == '-')
      rc = parse_long(ctl, argc, argv, &i, &help);
    else
      rc = parse_short(ctl, argc, argv, &i, &help);
    if (rc != CTL_OK)
      return rc;
  }
  if (help || !ctl->command) {
    if (ctl->command)
      ctl_help_one(ctl, ctl->command);
    else
      ctl_help_common(ctl);
    return help ? CTL_OK : CTL_USAGE;
  }
  if (!ctl->command->run && find_sub(ctl->command->name, "list"))
    ctl->command = find_sub(ctl->command->name, "list");
  if (!ctl->command->run) {
    ctl_help_one(ctl, ctl->command);
    return CTL_USAGE;
  }
  if (ctl->argc < ctl->command->min_args)
    return ctl_usage(ctl, "`%s` requires %s", ctl->command->name, ctl->command->args);
  if (ctl->command->max_args >= 0 && ctl->argc > ctl->command->max_args)
    return ctl_usage(ctl, "unexpected argument for `%s`: %s", ctl->command->name, ctl->argv[ctl->command->max_args]);
  *ret_stop = false;
  return CTL_OK;
}

const char *ctl_value(const struct ctl *ctl, const char *option) {
  for (size_t i = 0; i < CTL_OPTIONS_MAX && ctl->command->options[i].name; i++)
    if (strcmp(ctl->command->options[i].name, option) == 0)
      return ctl->values[i];
  return NULL;
}

void ctl_set_option(struct ctl *ctl, const char *option, const char *value) {
  for (size_t i = 0; i < CTL_OPTIONS_MAX && ctl->command->options[i].name; i++)
    if (strcmp(ctl->command->options[i].name, option) == 0)
      ctl->values[i] = value;
}

const char *ctl_value_at(const struct ctl *ctl, const char *option, size_t n) {
  for (size_t i = 0; i < ctl->given_count; i++)
    if (strcmp(ctl->given[i].option->name, option) == 0 && n-- == 0)
      return ctl->given[i].value;
  return NULL;
}

bool ctl_flag(const struct ctl *ctl, const char *option) {
  return ctl_value(ctl, option) != NULL;
}

int cmd_help(struct ctl *ctl) {
  const struct ctl_command *c = ctl->argc ? find_command(ctl->argv[0]) : NULL;
  if (c && ctl->argc > 1) {
    const struct ctl_command *sub = find_sub(c->name, ctl->argv[1]);
    if (!sub)
      return unknown_sub(ctl, c->name, ctl->argv[1]);
    c = sub;
  }
  if (ctl->argc && !c)
    return unknown_command(ctl, ctl->argv[0]);

  if (c)
    ctl_help_one(ctl, c);
  else if (ctl_flag(ctl, "all"))
    ctl_help_all(ctl);
  else
    ctl_help_common(ctl);
  return CTL_OK;
}

/* ---- the directory that -C names ---- */

/* Whether the folder exists and doesn't contain `name`. */
static bool has_no(const char *dir, const char *name) {
  char path[PATH_MAX];
  int len = snprintf(path, sizeof path, "%s/%s", dir, name);
  return access(dir, X_OK) == 0 && len > 0 && (size_t)len < sizeof path && access(path, F_OK) < 0 && errno == ENOENT;
}

char *ctl_infra_dir(struct ctl *ctl, struct err *err) {
  const char *env = getenv("ORCA_DIR"), *given = ctl->dir ? ctl->dir : env && *env ? env : NULL;
  if (given && has_no(given, "cluster.toml") && has_no(given, "services")) {
    err_set(err, ERR_NOT_FOUND, "%s is not an infra directory: it has neither cluster.toml nor services/", given);
    return NULL;
  }
  char cwd[PATH_MAX], *dir = given ? xstrdup(given) : getcwd(cwd, sizeof cwd) ? spec_find_infra(cwd) : NULL;
  if (!dir && access("infra/cluster.toml", F_OK) == 0)
    dir = realpath("infra", NULL); /* where `orcactl setup` creates it */
  if (!dir)
    err_set(err, ERR_NOT_FOUND,
            "no cluster.toml found in this directory or its parents: specify the infra directory with -C DIR or $ORCA_DIR. "
            "To deploy a Compose file, run `orcactl deploy -f FILE`. To deploy an application from its sources, run `orcactl launch`");
  return dir;
}
