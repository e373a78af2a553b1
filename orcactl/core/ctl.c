#include "orcactl/core/ctl.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orcactl/core/foreign_verbs.h"
#include "orcactl/core/resource_names.h"
#include "orcactl/terminal/text.h"

/* Accepted before and after the verb. */
const struct ctl_option ctl_globals[] = {
    {"context", 0, "NAME", "the cluster to connect to; default: $ORCA_CONTEXT, then the current context"},
    {"directory", 'C', "DIR", "the infra directory; default: $ORCA_DIR, then the nearest parent folder with a cluster.toml"},
    {"output", 'o', "FORMAT", "output format: table, wide or json"},
    {"yes", 'y', NULL, "don't ask for confirmation"},
    {"help", 'h', NULL, "show help for a verb"},
};
#define GLOBAL_COUNT (sizeof ctl_globals / sizeof *ctl_globals)
const size_t ctl_global_count = GLOBAL_COUNT;

/* ---- help ---- */

#define LEFT 27 /* width of the left column */

static unsigned help_width(const struct ctl *ctl) {
  return !ctl->width || ctl->width > 100 ? 100 : ctl->width < 40 ? 40 : ctl->width;
}

static void print_text(const struct ctl *ctl, const char *text) {
  struct buf b = BUF_INIT((size_t)1 << 16);
  text_wrap(text, 0, 0, help_width(ctl), &b);
  puts(buf_str(&b));
  buf_free(&b);
}

static void print_pair(const struct ctl *ctl, const char *left, const char *right) {
  struct buf b = BUF_INIT((size_t)1 << 16);
  if (strlen(left) > LEFT)
    buf_printf(&b, "  %s\n%*s", left, LEFT + 3, "");
  else
    buf_printf(&b, "  %-*s ", LEFT, left);
  text_wrap(right, LEFT + 3, LEFT + 3, help_width(ctl), &b);
  puts(buf_str(&b));
  buf_free(&b);
}

static void print_option(const struct ctl *ctl, const struct ctl_option *o) {
  char left[64];
  snprintf(left, sizeof left, "%c%c%s--%s%s%s", o->letter ? '-' : ' ', o->letter ? o->letter : ' ', o->letter ? ", " : "  ", o->name,
           ctl_needs_value(o) ? " " : "", o->value ? o->value : "");
  print_pair(ctl, left, o->help);
}

static void print_globals(const struct ctl *ctl) {
  printf("\nGlobal options:\n");
  for (size_t i = 0; i < GLOBAL_COUNT; i++)
    print_option(ctl, &ctl_globals[i]);
}

/* The second word of a verb that belongs to the group, else NULL. */
static const char *sub_verb(const struct ctl_command *c, const char *group) {
  size_t len = strlen(group);
  return strncmp(c->name, group, len) == 0 && c->name[len] == ' ' ? c->name + len + 1 : NULL;
}

static void print_command(const struct ctl *ctl, const struct ctl_command *c) {
  char left[60];
  snprintf(left, sizeof left, "%s%s%s", c->name, *c->args ? " " : "", c->args);
  print_pair(ctl, left, c->summary);
}

/* "list, run, history" */
static void list_subs(const char *group, struct buf *to) {
  const char *comma = "", *sub;
  for (size_t i = 0; i < ctl_command_count; i++)
    if ((sub = sub_verb(&ctl_commands[i], group))) {
      buf_printf(to, "%s%s", comma, sub);
      comma = ", ";
    }
}

/* "  secrets VERB         sealed values: set, list, rm" */
static void print_group(const struct ctl *ctl, const struct ctl_command *head) {
  struct buf b = BUF_INIT((size_t)1 << 16);
  buf_printf(&b, "%s: ", head->summary);
  list_subs(head->name, &b);
  print_pair(ctl, head->name, buf_str(&b));
  buf_free(&b);
}

/* "orcactl scale [options] NAME N" */
static void print_usage(const struct ctl_command *c, FILE *to) {
  fprintf(to, "orcactl %s%s%s%s", c->name, c->options[0].name || !c->run ? " [options]" : "", *c->args ? " " : "", c->args);
}

static bool is_grouped(const struct ctl_command *c) {
  for (size_t i = 0; i < ctl_command_count; i++)
    if (!ctl_commands[i].run && sub_verb(c, ctl_commands[i].name))
      return true;
  return false;
}

/* The sections of `orcactl --help`, most used first. */
static const struct {
  const char *title, *verbs;
} sections[] = {
    {"Status and troubleshooting", "status ps explain logs events changes top doctor alerts tui ask"},
    {"Services",
     "deploy plan inspect history rollback promote scale restart redeploy stop start pause resume rm undo build env template db generate"},
    {"Commands, files and jobs", "exec run cp port-forward job queue wasm"},
    {"Volumes and backups", "volume backup restore-cluster cleanup drill"},
    {"Git and registries", "git drift webhooks registry"},
    {"Secrets and access", "secrets token keys audit login context cert"},
    {"Nodes", "nodes node master setup init join install-service update rebalance whatif"},
    {"Moving in from other systems", "import adopt"},
    {"orcactl", "version completion help mcp"},
};

static bool has_word(const char *words, const char *word) {
  size_t len = strlen(word);
  for (const char *at = words; (at = strstr(at, word)); at += len)
    if ((at == words || at[-1] == ' ') && (at[len] == ' ' || !at[len]))
      return true;
  return false;
}

static void print_section(const struct ctl *ctl, const char *title, const char *verbs) {
  bool headed = false;
  for (size_t i = 0; i < ctl_command_count; i++) {
    const struct ctl_command *c = &ctl_commands[i];
    bool elsewhere = false;
    for (size_t k = 0; k < sizeof sections / sizeof *sections; k++)
      elsewhere |= has_word(sections[k].verbs, c->name);
    if (is_grouped(c) || (verbs ? !has_word(verbs, c->name) : elsewhere))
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

static void help_all(const struct ctl *ctl) {
  printf("orcactl VERB [NAME...] [options]\n");
  for (size_t i = 0; i < sizeof sections / sizeof *sections; i++)
    print_section(ctl, sections[i].title, sections[i].verbs);
  print_section(ctl, "Other", NULL);
  print_globals(ctl);
  printf("\n");
  print_text(ctl, "NAME is a service's name, or PROJECT/NAME where several projects have one. `orcactl VERB --help` shows options and examples.");
  print_text(ctl, "Exit codes: 0 success, 1 failure, 2 usage error, 3 cluster not reachable, 4 permission denied.");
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

static void help_one(const struct ctl *ctl, const struct ctl_command *c) {
  print_usage(c, stdout);
  printf("\n\n");
  print_text(ctl, c->summary);
  if (c->details) {
    printf("\n");
    print_text(ctl, c->details);
  }
  if (c->options[0].name || !c->run)
    printf("\n");
  for (size_t i = 0; !c->run && i < ctl_command_count; i++)
    if (sub_verb(&ctl_commands[i], c->name))
      print_command(ctl, &ctl_commands[i]);
  for (size_t i = 0; i < CTL_OPTIONS_MAX && c->options[i].name; i++)
    print_option(ctl, &c->options[i]);
  print_globals(ctl);
  if (!c->run)
    printf("\n`orcactl %s VERB --help` shows options and examples.\n", c->name);
  else if (c->examples)
    print_examples(ctl, c->examples);
}

/* ---- errors ---- */

static void print_error(const struct ctl *ctl, const char *text) {
  fprintf(stderr, "%sorcactl: %s%s\n", ctl->complain_color ? "\033[31m" : "", CLEAN(text), ctl->complain_color ? "\033[0m" : "");
}

int ctl_usage(struct ctl *ctl, const char *fmt, ...) {
  char text[512];
  va_list ap;
  va_start(ap, fmt);
  vsnprintf(text, sizeof text, fmt, ap);
  va_end(ap);
  print_error(ctl, text);
  if (ctl->command) {
    fprintf(stderr, "Usage: ");
    print_usage(ctl->command, stderr);
    fprintf(stderr, "; `orcactl %s --help` shows options and examples.\n", ctl->command->name);
  } else {
    fprintf(stderr, "`orcactl --help` lists the verbs.\n");
  }
  return CTL_USAGE;
}

static void print_details(const json_t *details) {
  json_each(one, details) {
    const char *path = CLEAN(json_text(one, "path"));
    fprintf(stderr, "  %s%s%s\n", path, *path ? ": " : "", CLEAN(json_text(one, "message")));
  }
}

int ctl_fail(struct ctl *ctl, const struct err *err) {
  print_error(ctl, err->msg);
  if (json_array_size(ctl->details) > 1)
    print_details(ctl->details);
  switch (err->code) {
  case ERR_UNAUTHENTICATED:
    fprintf(stderr,
            "The request used the token of context %s (%s). To use another cluster: `orcactl context list`; to set a new token: `orcactl login`.\n",
            ctl->context.name, ctl->context.url);
    return CTL_DENIED;
  case ERR_DENIED:
    return CTL_DENIED;
  case ERR_NOT_FOUND:
    resource_names_suggest(ctl, err);
    return CTL_FAILED;
  case ERR_UNAVAILABLE:
  case ERR_NO_LEADER:
    if (ctl->command && strcmp(ctl->command->name, "login") == 0)
      return CTL_UNREACHABLE; /* login prints its own advice */
    if (ctl->unreachable)
      fprintf(stderr, "Is the cluster running? On its master: `systemctl status orca-apiserver`. Another cluster: --context NAME.\n");
    else
      fprintf(stderr, "Running containers are not affected. Try again in a moment.\n");
    return CTL_UNREACHABLE;
  default:
    return CTL_FAILED;
  }
}

int ctl_error(struct ctl *ctl, enum err_code code, const char *fmt, ...) {
  struct err err;
  char text[2 * sizeof err.msg]; /* err_set() shortens it */
  va_list ap;
  va_start(ap, fmt);
  vsnprintf(text, sizeof text, fmt, ap);
  va_end(ap);
  err_set(&err, code, "%s", text);
  return ctl_fail(ctl, &err);
}

void ctl_say(const struct ctl *ctl, const char *fmt, ...) {
  va_list ap;
  va_start(ap, fmt);
  if (ctl->output != CTL_JSON)
    vprintf(fmt, ap);
  va_end(ap);
}

int ctl_confirm_arguments(struct ctl *ctl, const char *before, const char *after) {
  struct buf question = BUF_INIT((size_t)1 << 16);
  buf_add_str(&question, before);
  for (int i = 0; i < ctl->argc; i++)
    buf_printf(&question, "%s %s", i ? "," : "", ctl->argv[i]);
  buf_add_str(&question, after);
  int rc = ctl_confirm(ctl, buf_str(&question));
  buf_free(&question);
  return rc;
}

int ctl_confirm(struct ctl *ctl, const char *question) {
  if (ctl->yes)
    return CTL_OK;
  if (!isatty(STDIN_FILENO) || !isatty(STDERR_FILENO))
    return ctl_usage(ctl, "%s Without a terminal, confirm with --yes.", question);
  struct buf b = BUF_INIT((size_t)1 << 20);
  text_clean(question, &b);
  fprintf(stderr, "%s [y/N] ", buf_str(&b));
  buf_free(&b);
  char answer[16] = "";
  if (fgets(answer, sizeof answer, stdin) && (answer[0] == 'y' || answer[0] == 'Y'))
    return CTL_OK;
  fprintf(stderr, "Canceled: nothing was changed.\n");
  return CTL_FAILED;
}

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

/* Finds a verb of one word: `orcactl "secrets set"` is invalid. */
static const struct ctl_command *find_command(const char *name) {
  for (size_t i = 0; i < ctl_command_count; i++)
    if (strcmp(ctl_commands[i].name, name) == 0 && !strchr(name, ' '))
      return &ctl_commands[i];
  return NULL;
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
    return ctl_usage(ctl, "-o %s: want table, wide or json", value);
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
      return ctl_usage(ctl, "--context is empty: want a name, as `orcactl context list` shows them");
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
    return ctl_usage(ctl, "--%s needs a value: --%s %s", o->name, o->name, o->value);
  else if (equals)
    return ctl_usage(ctl, "--%s takes no value", o->name);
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
      return ctl_usage(ctl, "-%c needs a value: -%c %s", *p, *p, o->value);
    return set_option(ctl, o, p[1] ? p + 1 : argv[++*at], help);
  }
  return CTL_OK;
}

static const char *sub_name(const void *group, size_t i) {
  const char *sub;
  for (size_t k = 0; k < ctl_command_count; k++)
    if ((sub = sub_verb(&ctl_commands[k], group)) && i-- == 0)
      return sub;
  return NULL;
}

static const struct ctl_command *find_sub(const char *group, const char *word) {
  const char *sub;
  for (size_t i = 0; i < ctl_command_count; i++)
    if ((sub = sub_verb(&ctl_commands[i], group)) && strcmp(sub, word) == 0)
      return &ctl_commands[i];
  return NULL;
}

static int unknown_sub(struct ctl *ctl, const char *group, const char *word) {
  const char *near = ctl_nearest(word, sub_name, group);
  if (near)
    return ctl_usage(ctl, "unknown verb `%s %s`: did you mean `%s %s`?", group, word, group, near);
  struct buf subs = BUF_INIT((size_t)1 << 16);
  list_subs(group, &subs);
  int rc = subs.len ? ctl_usage(ctl, "unknown verb `%s %s`: want one of %s", group, word, buf_str(&subs))
                    : ctl_usage(ctl, "`%s` has no verbs of its own: %s", group, word);
  buf_free(&subs);
  return rc;
}

/* Parses a word: a verb, the second word of a verb, or an argument. */
static void take_verb(struct ctl *ctl, const char *verb) {
  for (size_t i = 0; i < ctl_command_count; i++)
    if (strcmp(ctl_commands[i].name, verb) == 0) {
      ctl->command = &ctl_commands[i];
      ctl->group = sub_name(verb, 0) ? ctl_commands[i].name : NULL;
    }
}

static int parse_word(struct ctl *ctl, char *word) {
  const char *group = ctl->group;
  ctl->group = NULL;
  if (group && ctl->command) {
    const struct ctl_command *sub = find_sub(group, word);
    if (!sub && foreign_subverb_find(word))
      sub = find_sub(group, foreign_subverb_find(word));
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
  const struct foreign_verb_find *other = foreign_verb_find(word);
  if (find_command(word) || (other && other->verb)) {
    take_verb(ctl, find_command(word) ? word : other->verb);
    return CTL_OK;
  }
  if (other)
    return ctl_usage(ctl, "there is no verb `%s`: %s", word, other->advice);
  const char *near = ctl_nearest(word, verb_name, NULL);
  return near ? ctl_usage(ctl, "unknown verb `%s`: did you mean `%s`?", word, near) : ctl_usage(ctl, "unknown verb `%s`", word);
}

/* Whether the rest belongs to the command: in `orcactl exec api ls -l`, -l is an option of ls. */
static bool after_command(const struct ctl *ctl) {
  return ctl->command && ctl->argc > 1 && strstr(ctl->command->args, "COMMAND");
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
      help_one(ctl, ctl->command);
    else
      help_all(ctl);
    return help ? CTL_OK : CTL_USAGE;
  }
  if (!ctl->command->run) {
    help_one(ctl, ctl->command);
    return CTL_USAGE;
  }
  if (ctl->argc < ctl->command->min_args)
    return ctl_usage(ctl, "`%s` needs %s", ctl->command->name, ctl->command->args);
  if (ctl->command->max_args >= 0 && ctl->argc > ctl->command->max_args)
    return ctl_usage(ctl, "`%s` has one argument too many: %s", ctl->command->name, ctl->argv[ctl->command->max_args]);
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
  if (ctl->argc && !c) {
    const char *near = ctl_nearest(ctl->argv[0], verb_name, NULL);
    return near ? ctl_usage(ctl, "unknown verb `%s`: did you mean `%s`?", ctl->argv[0], near) : ctl_usage(ctl, "unknown verb `%s`", ctl->argv[0]);
  }
  if (c)
    help_one(ctl, c);
  else
    help_all(ctl);
  return CTL_OK;
}

/* ---- functions for commands ---- */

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
  if (!dir)
    err_set(err, ERR_NOT_FOUND, "no cluster.toml in this folder or above it: name the infra directory with -C DIR or $ORCA_DIR");
  return dir;
}

/* On a terminal, escapes all characters beyond ASCII, including C1 controls and direction marks; and DEL, which JSON doesn't escape. */
static int print_json(const struct ctl *ctl, const json_t *json, size_t form) {
  char *text = json_dumps(json, form | (ctl->tty ? JSON_ENSURE_ASCII : 0));
  if (!text)
    return CTL_FAILED;
  const char *rest = text;
  for (char *del; ctl->tty && (del = strchr(rest, 0x7f)); rest = del + 1)
    printf("%.*s\\u007F", (int)(del - rest), rest);
  puts(rest);
  free(text);
  return CTL_OK;
}

int ctl_print_json_line(const struct ctl *ctl, const json_t *json) {
  return print_json(ctl, json, JSON_COMPACT);
}

int ctl_print_json(struct ctl *ctl, const json_t *json) {
  return print_json(ctl, json, JSON_INDENT(2));
}

void ctl_print_done(struct ctl *ctl, const char *key, json_t *what) {
  json_t *out = json_pack("{s:o}", key, what);
  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, out);
  json_decref(out);
}

static volatile sig_atomic_t interrupted;

static void note_interrupt(int signo) {
  interrupted = signo;
}

void ctl_on_interrupt(struct ctl *ctl, void (*call)(void *arg), void *arg) {
  struct sigaction act = {.sa_handler = note_interrupt, .sa_flags = (int)SA_RESETHAND};
  ctl->on_interrupt = call;
  ctl->interrupt_arg = arg;
  sigaction(SIGINT, &act, NULL);
  sigaction(SIGTERM, &act, NULL);
}

void ctl_check_interrupt(struct ctl *ctl) {
  if (!interrupted || !ctl->on_interrupt)
    return;
  interrupted = 0;
  ctl->on_interrupt(ctl->interrupt_arg);
}

bool ctl_stdout_closed(void) {
  struct pollfd out = {.fd = STDOUT_FILENO}; /* poll() always reports errors and hang-ups */
  return ferror(stdout) || poll(&out, 1, 0) > 0;
}

static char told_on_interrupt[400];

static void on_interrupt(int signo) {
  if (write(STDERR_FILENO, told_on_interrupt, strlen(told_on_interrupt)) < 0)
    _exit(CTL_FAILED);
  raise(signo); /* SA_RESETHAND: the default action ends the process */
}

void ctl_set_interrupt_note(const char *fmt, ...) {
  struct sigaction act = {.sa_handler = on_interrupt, .sa_flags = (int)(SA_RESETHAND | SA_NODEFER)};
  va_list ap;
  if (told_on_interrupt[0])
    return;
  char raw[300];
  va_start(ap, fmt);
  vsnprintf(raw, sizeof raw, fmt, ap);
  va_end(ap);
  snprintf(told_on_interrupt, sizeof told_on_interrupt, "\norcactl: %s\n", CLEAN(raw));
  sigaction(SIGINT, &act, NULL);
}
