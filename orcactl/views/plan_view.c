#include "orcactl/views/plan_view.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/terminal/table.h"
#include "orcactl/terminal/text.h"

static void print_diff(const struct ctl *ctl, const char *diff) {
  while (*diff) {
    size_t len = strcspn(diff, "\n");
    struct buf raw = BUF_INIT((size_t)16 << 20), line = BUF_INIT((size_t)16 << 20);
    buf_add(&raw, diff, len);
    text_clean_lines(buf_str(&raw), &line);
    const char *color = !ctl->color ? "" : *diff == '+' ? table_color_code(TABLE_GREEN) : *diff == '-' ? table_color_code(TABLE_RED) : "";
    printf("    %s%s%s\n", color, buf_str(&line), *color ? "\033[0m" : "");
    buf_free(&raw);
    buf_free(&line);
    diff += len + (diff[len] != 0);
  }
}

static void print_change(const struct ctl *ctl, const json_t *c) {
  const char *action = json_text(c, "action");
  const char *verb = strcmp(action, "retry") == 0 ? "redeploy" : action;
  bool creates = strcmp(action, "create") == 0, removes = strcmp(action, "remove") == 0;
  const char *color = ctl->color ? table_color_code(creates ? TABLE_GREEN : removes ? TABLE_RED : TABLE_YELLOW) : "";
  struct buf b = BUF_INIT((size_t)1 << 20);
  buf_printf(&b, "%s%c %s%s  %s", color, creates ? '+' : removes ? '-' : '~', CLEAN(json_text(c, "service")), *color ? "\033[0m" : "", CLEAN(verb));
  if (json_flag(c, "job"))
    buf_printf(&b, " a job%s", json_flag(c, "runs") ? "; it runs once" : "");
  else if (json_is_integer(json_object_get(c, "revision")))
    buf_printf(&b, ", revision %lld, %lld instance%s", json_int(c, "revision"), json_int(c, "replicas"), json_int(c, "replicas") == 1 ? "" : "s");
  if (json_flag(c, "stop_first"))
    buf_add_str(&b, "; the old instance stops first, because it uses a host port or volume");
  if (json_flag(c, "release"))
    buf_add_str(&b, "; its release command runs first");
  puts(buf_str(&b));
  buf_free(&b);
  print_diff(ctl, json_text(c, "diff"));
}

static const char *sign_of(const char *action, enum table_color *ret) {
  static const struct {
    const char *action, *sign;
    enum table_color color;
  } kinds[] = {{"create", "+", TABLE_GREEN}, {"stop", "-", TABLE_RED},    {"move", ">", TABLE_YELLOW},
               {"wait", ".", TABLE_DIM},     {"blocked", "!", TABLE_RED}, {"more", ".", TABLE_DIM}};
  for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
    if (strcmp(kinds[i].action, action) == 0) {
      *ret = kinds[i].color;
      return kinds[i].sign;
    }
  *ret = TABLE_PLAIN;
  return "?";
}

static void step_text(const json_t *s, struct buf *b) {
  const char *action = json_text(s, "action"), *node = json_text(s, "node"), *reason = json_text(s, "reason");
  text_clean(action, b);
  if (*json_text(s, "instance"))
    buf_add_byte(b, ' ');
  text_clean(json_text(s, "instance"), b);
  if (strcmp(action, "move") == 0) {
    buf_printf(b, " from %s to %s", CLEAN(json_text(s, "from")), CLEAN(node));
  } else if (*node) {
    buf_printf(b, " on %s", CLEAN(node));
  }
  if (strcmp(action, "create") == 0 || strcmp(action, "move") == 0) {
    buf_printf(b, ", revision %lld", json_int(s, "revision"));
    json_each(v, json_object_get(s, "verdicts")) if (json_flag(v, "chosen") && *json_text(v, "reason")) {
      buf_printf(b, " (%s)", CLEAN(json_text(v, "reason")));
    }
  }
  if (*reason)
    buf_printf(b, ": %s", CLEAN(reason));
}

/* Prints the reason of each node for an instance that fits on none. */
static void print_rejections(const json_t *verdicts) {
  json_each(v, verdicts) {
    printf("           %s: %s\n", CLEAN(json_text(v, "node")), CLEAN(json_text(v, "reason")));
  }
}

/* An instance that never gets a node is reported as waiting, and again as blocked. */
static bool is_repeated_as_blocked(const json_t *steps, const json_t *step) {
  if (strcmp(json_text(step, "action"), "wait") != 0)
    return false;

  json_each(other, steps) {
    if (strcmp(json_text(other, "action"), "blocked") == 0 && strcmp(json_text(other, "instance"), json_text(step, "instance")) == 0)
      return strcmp(json_text(other, "reason"), json_text(step, "reason")) == 0;
  }
  return false;
}

void plan_print_steps(struct ctl *ctl, const json_t *plan) {
  const json_t *steps = json_object_get(plan, "steps");
  size_t printed = 0;
  if (!json_is_array(steps)) {
    const char *why = CLEAN(json_text(plan, "steps_missing"));
    printf("\nThe rollout steps could not be determined: %s\n", *why ? why : "the API server gave no reason");
    return;
  }
  if (!json_array_size(steps)) {
    printf("\nNo instance would be created or stopped.\n");
    return;
  }
  printf("\nSteps:\n");
  json_each(s, steps) {
    if (is_repeated_as_blocked(steps, s))
      continue;

    enum table_color color;
    const char *sign = sign_of(json_text(s, "action"), &color);
    struct buf b = BUF_INIT((size_t)1 << 20);
    step_text(s, &b);
    printf("%5zu. %s%s %s%s\n", ++printed, ctl->color ? table_color_code(color) : "", sign, buf_str(&b),
           ctl->color && color != TABLE_PLAIN ? "\033[0m" : "");
    buf_free(&b);
    if (strcmp(json_text(s, "action"), "blocked") == 0)
      print_rejections(json_object_get(s, "verdicts"));
  }
}

void plan_warn(const json_t *plan) {
  json_each(one, json_object_get(plan, "warnings")) {
    fprintf(stderr, "warning: %s\n", CLEAN(json_as_text(one)));
  }
}

void plan_print_kept(const json_t *plan) {
  const json_t *kept = json_object_get(plan, "cluster_kept");
  struct buf names = BUF_INIT((size_t)1 << 16);
  size_t i;
  json_t *one;
  json_array_foreach(kept, i, one) {
    buf_add_str(&names, i ? ", " : "");
    text_clean(json_as_text(one), &names);
  }
  if (names.len)
    printf("Not in cluster.toml, left unchanged: %s (add an empty section to clear its settings)\n", buf_str(&names));
  buf_free(&names);
}

void plan_print_replaced_settings(const json_t *plan) {
  AUTO_FREE char *diff = xstrdup(json_text(plan, "cluster_diff"));
  AUTO_BUF struct buf keys = BUF_INIT(2 * strlen(diff) + 1);

  /* Values may be confidential. */
  for (char *rest = diff, *line; (line = strsep(&rest, "\n"));) {
    const char *end = line[0] == '-' && line[1] == '[' ? strchr(line, 0) : strstr(line, " = ");
    if (line[0] == '-' && end)
      buf_printf(&keys, "%s%.*s", keys.len ? ", " : "", (int)(end - line - 1), line + 1);
  }

  if (keys.len)
    printf("cluster.toml  replaces or removes %s\n", CLEAN(buf_str(&keys)));
}

void plan_print_changes(struct ctl *ctl, const json_t *changes) {
  json_each(c, changes) print_change(ctl, c);
}

size_t plan_print_commands(const json_t *plan) {
  size_t count = 0;
  json_each(command, json_object_get(plan, "commands")) {
    if (!json_flag(command, "new"))
      continue;

    count++;
    printf("command %s  ", CLEAN(json_text(command, "id")));
    if (strcmp(json_text(command, "action"), "sync") == 0)
      puts("will apply all files and discard web UI edits");
    else
      printf("will %s %s\n", CLEAN(json_text(command, "action")), CLEAN(json_text(command, "target")));
  }
  return count;
}

void plan_print(struct ctl *ctl, const json_t *plan) {
  size_t changes = json_array_size(json_object_get(plan, "deployed")), removed = json_array_size(json_object_get(plan, "removed"));
  plan_print_changes(ctl, json_object_get(plan, "changes"));
  bool cluster = json_flag(plan, "cluster_changed");
  if (cluster) {
    printf("~ cluster.toml\n");
    print_diff(ctl, json_text(plan, "cluster_diff"));
  }
  plan_print_kept(plan);
  if (changes || removed)
    plan_print_steps(ctl, plan);

  const json_t *builds = json_object_get(plan, "builds");
  json_each(id, builds) printf("~ %s  will be built, and replaced if its image changes\n", CLEAN(json_as_text(id)));

  const json_t *secrets = json_object_get(plan, "changed_secrets");
  json_each(secret, secrets) {
    printf("~ secret %s/%s  will be updated from secrets.enc.toml\n", json_text(secret, "project"), CLEAN(json_text(secret, "name")));
  }

  size_t commands = plan_print_commands(plan);
  if (json_array_size(builds))
    printf("\n%zu to build, %zu to deploy, %zu to remove\n", json_array_size(builds), changes, removed);
  else if (changes || removed || cluster || commands || json_array_size(secrets))
    printf("\n%zu to deploy, %zu to remove, %zu unchanged\n", changes, removed, json_array_size(json_object_get(plan, "unchanged")));
  else
    printf("Nothing to do: %zu unchanged\n", json_array_size(json_object_get(plan, "unchanged")));
}
