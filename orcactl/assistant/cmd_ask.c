/* orcactl ask, generate. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "common/json.h"
#include "common/spec/templates/template.h"
#include "orcactl/assistant/ask.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

#define QUESTION_MAX ((size_t)64 << 10)
#define NAMED_MAX 3

/* The arguments as one text. */
static void question_of(const struct ctl *ctl, struct buf *to) {
  for (int i = 0; i < ctl->argc; i++)
    buf_printf(to, "%s%s", i ? " " : "", ctl->argv[i]);
}

static bool has_word(const char *text, const char *word) {
  size_t len = strlen(word);
  for (const char *at = text; len && (at = strcasestr(at, word)); at++) {
    bool begins = at == text || (!isalnum((unsigned char)at[-1]) && at[-1] != '-');
    if (begins && !isalnum((unsigned char)at[len]) && at[len] != '-')
      return true;
  }
  return false;
}

/* The command that answers without a model: `explain` and the events of each service that the question names, else `status` and `doctor`. */
static int answer_from_commands(struct ctl *ctl, const char *question) {
  struct err err;
  json_t *reply;
  int named = 0, rc = CTL_OK;
  if (api_call(ctl, "GET", "/api/v1/status", NULL, &reply, &err) < 0)
    return ctl_fail(ctl, &err);
  json_each(one, json_object_get(reply, "services")) {
    char name[160], *argument = name;
    snprintf(name, sizeof name, "%s/%s", json_text(one, "project"), json_text(one, "name"));
    if (!has_word(question, json_text(one, "name")) || named == NAMED_MAX)
      continue;
    printf("%s", named++ ? "\n" : "");
    ctl->argc = 1;
    ctl->argv = &argument;
    rc = cmd_explain(ctl);
    printf("\nEvents:\n");
    fflush(stdout);
    rc = rc == CTL_OK ? cmd_events(ctl) : rc;
  }
  if (!named) {
    struct buf page = BUF_INIT((size_t)64 << 20);
    view_status(ctl, reply, &page);
    fputs(buf_str(&page), stdout);
    buf_free(&page);
    putchar('\n');
    cmd_doctor(ctl); /* what it finds is no failure of `ask` */
  }
  json_decref(reply);
  fprintf(stderr, "\nThis is the cluster's diagnostic data. To get an answer from the assistant, configure [ai] in cluster.toml.\n");
  return rc;
}

int cmd_ask(struct ctl *ctl) {
  struct buf question = BUF_INIT(QUESTION_MAX);
  struct err err;
  question_of(ctl, &question);
  json_t *end = ask_assistant(ctl, "/api/v1/ask", buf_str(&question), &err);
  int rc = end ? CTL_OK : ctl_fail(ctl, &err);
  if (end && json_is_false(json_object_get(end, "assistant")))
    rc = answer_from_commands(ctl, buf_str(&question));
  else if (end && ctl->output == CTL_JSON)
    ctl_print_json(ctl, end);
  json_decref(end);
  buf_free(&question);
  return rc;
}

static int show_template(struct ctl *ctl, const char *question) {
  struct err err;
  json_t *list = template_list("", &err);
  int rc = -1;
  json_each(one, list) {
    char *name = (char *)(uintptr_t)json_text(one, "name");
    if (rc >= 0 || !has_word(question, name))
      continue;
    ctl->argc = 1;
    ctl->argv = &name;
    rc = cmd_template_show(ctl);
  }
  json_decref(list);
  if (rc >= 0)
    return rc;
  return ctl_error(ctl, ERR_UNPROCESSABLE,
                   "the assistant is not configured: add [ai] to cluster.toml, or start with a template from `orcactl template list`");
}

int cmd_generate(struct ctl *ctl) {
  struct buf question = BUF_INIT(QUESTION_MAX);
  struct err err;
  question_of(ctl, &question);
  json_t *end = ask_assistant(ctl, "/api/v1/generate", buf_str(&question), &err);
  int rc = end ? CTL_OK : ctl_fail(ctl, &err);
  if (end && json_is_false(json_object_get(end, "assistant"))) {
    rc = show_template(ctl, buf_str(&question));
  } else if (end && ctl->output == CTL_JSON) {
    ctl_print_json(ctl, end);
  } else if (end) {
    text_print_lines(json_text(end, "toml"));
    json_each(warning, json_object_get(json_object_get(end, "plan"), "warnings")) view_say(stderr, "note: %s", json_as_text(warning));
  }
  json_decref(end);
  buf_free(&question);
  return rc;
}
