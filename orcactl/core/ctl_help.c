#include "orcactl/core/ctl_help.h"

#include <string.h>

#include "orcactl/terminal/text.h"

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
  print_pair(ctl, left, c->summary);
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
  print_pair(ctl, head->name, buf_str(&b));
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

/* The sections of `orcactl --help`, most used first. */
static const struct {
  const char *title, *verbs;
} sections[] = {
    {"Status and troubleshooting", "status ps explain logs events changes top doctor alerts tui ask"},
    {"Services",
     "deploy deploys plan inspect history rollback promote scale restart redeploy stop start pause resume rm undo build env template db generate"},
    {"Commands, files and jobs", "exec run cp port-forward job queue wasm"},
    {"Volumes and backups", "volume member backup restore-cluster operations cleanup drill"},
    {"Git and registries", "git drift export webhooks registry image"},
    {"Secrets and access", "secrets token keys audit login web context cert"},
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

void ctl_help_all(const struct ctl *ctl) {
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

void ctl_help_one(const struct ctl *ctl, const struct ctl_command *c) {
  ctl_print_usage(c, stdout);
  printf("\n\n");
  print_text(ctl, c->summary);
  if (c->details) {
    printf("\n");
    print_text(ctl, c->details);
  }
  if (c->options[0].name || !c->run)
    printf("\n");
  for (size_t i = 0; !c->run && i < ctl_command_count; i++)
    if (ctl_sub_verb(&ctl_commands[i], c->name))
      print_command(ctl, &ctl_commands[i]);
  for (size_t i = 0; i < CTL_OPTIONS_MAX && c->options[i].name; i++)
    print_option(ctl, &c->options[i]);
  print_globals(ctl);
  if (!c->run)
    printf("\n`orcactl %s VERB --help` shows options and examples.\n", c->name);
  else if (c->examples)
    print_examples(ctl, c->examples);
}
