/* POST /ask and /generate: the assistant answers as events. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "orca-apiserver/assistant/conversation.h"
#include "orca-apiserver/assistant/tool_run.h"
#include "orca-apiserver/rest/routes.h"

#define EVENTS_MAX ((size_t)8 << 20)
#define CORRECTIONS_MAX 4u
#define PLAN_MAX ((size_t)64 << 10)

static const char ask_task[] =
    "You are the assistant for orca, which runs containers and WebAssembly on a small team's servers. Investigate with the tools before you answer: "
    "`status` first, then `explain`, `logs`, `events` and `changes` for anything unhealthy. You cannot make changes; the user can, with orcactl.";

static const char generate_task[] =
    "You write files for orca, which runs containers on the servers of a small team. Answer with one service.toml in a code block, and nothing else. "
    "Example:\n"
    "```toml\n"
    "[[service]]\nname = \"gitea\"\nproject = \"git\"\nimage = \"gitea/gitea:1.22\"\nport = 3000\ndomain = \"git.example.com\"\n"
    "depends_on = [\"gitea-db\"]\nvolumes = [\"gitea:/data\"]\nhealth = \"/api/healthz\"\n"
    "[service.env]\nGITEA__database__HOST = \"gitea-db:5432\"\nGITEA__database__PASSWD = \"${secrets.GITEA_DB_PASSWORD}\"\n"
    "[service.resources]\nmemory = \"512Mi\"\n\n"
    "[[service]]\nname = \"gitea-db\"\nproject = \"git\"\nimage = \"postgres:16\"\nport = 5432\nvolumes = [\"gitea-db:/var/lib/postgresql/data\"]\n"
    "[service.env]\nPOSTGRES_PASSWORD = \"${secrets.GITEA_DB_PASSWORD}\"\n"
    "```\n"
    "Services of a project reach each other by name. Passwords are always ${secrets.NAME}. Further keys of [[service]]: replicas, command = [], "
    "host_ports = [\"2222:22\"], routes = [\"/api/*\"]. A scheduled container is a [[job]] with name, project, image, command and schedule (cron "
    "with "
    "seconds first). Use no other keys.";

struct answer {
  struct api_request *request;
  struct conversation *conversation;
  struct buf events;
  bool over;

  /* of a file: */
  bool is_file;
  unsigned corrections;
  char *toml;
  struct redactor *redactor;
  struct tool_run *plan;
};

static void answer_free(void *arg) {
  struct answer *a = arg;
  conversation_free(a->conversation);
  tool_run_free(a->plan);
  redactor_free(a->redactor);
  buf_free(&a->events);
  free(a->toml);
  free(a);
}

static enum api_piece fill(void *arg, struct buf *out) {
  struct answer *a = arg;
  size_t len = a->events.len;
  if (len)
    buf_add(out, a->events.data, len);
  buf_reset(&a->events);
  return a->over ? API_PIECE_LAST : len ? API_PIECE_SOME : API_PIECE_NONE;
}

/* Takes data. */
static void add_event(struct answer *a, const char *event, json_t *data) {
  char *text = data ? json_dumps(data, JSON_COMPACT) : NULL;
  buf_printf(&a->events, "event: %s\ndata: %s\n\n", event, text ? text : "{}");
  free(text);
  json_decref(data);
  a->over |= buf_failed(&a->events) || strcmp(event, "end") == 0 || strcmp(event, "error") == 0;
  api_stream_wake(a->request);
}

static void add_error(struct answer *a, const char *why) {
  add_event(a, "error", json_pack("{s:s}", "error", why));
}

/* ---- files ---- */

/* The text of the first code block, or all. */
static char *code_of(const char *text) {
  const char *block = strstr(text, "```"), *start = block ? strchr(block, '\n') : NULL, *end = start ? strstr(start, "```") : NULL;
  return start ? xstrndup(start + 1, end ? (size_t)(end - start - 1) : strlen(start + 1)) : xstrdup(text);
}

static void correct(struct answer *a, const char *why) {
  char text[2000];
  struct err err;
  if (++a->corrections > CORRECTIONS_MAX) {
    snprintf(text, sizeof text, "the model did not produce a deployable file: %.1500s", why);
    add_error(a, text);
    return;
  }
  snprintf(text, sizeof text, "This file can't be deployed: %.1800s\nWrite the whole file again, corrected.", why);
  add_event(a, "correction", json_pack("{s:s}", "error", why));
  if (conversation_say(a->conversation, text, &err) < 0)
    add_error(a, err.msg);
}

static void on_plan(void *arg, bool ok, const char *text) {
  struct answer *a = arg;
  json_t *plan = json_loads(text, 0, NULL);
  if (ok)
    add_event(a, "end", json_pack("{s:s, s:o?}", "toml", a->toml, "plan", json_incref(plan)));
  else
    correct(a, text);
  json_decref(plan);
  tool_run_free(a->plan);
  a->plan = NULL;
}

static void check_file(struct answer *a, const char *text) {
  struct api_request *r = a->request;
  struct err err = {0};
  free(a->toml);
  a->toml = code_of(text);
  json_t *arguments = json_pack("{s:s}", "toml", a->toml ? a->toml : "");
  const struct tool_run_options options = {r->api, tool_find("plan"), arguments, &r->who, &r->from, a->redactor, PLAN_MAX};
  a->plan = tool_run_start(&options, on_plan, a, &err);
  json_decref(arguments);
  if (!a->plan)
    correct(a, err.msg);
}

/* ---- the conversation ---- */

static bool only_reads(void *arg, const struct tool *tool) {
  const struct answer *a = arg;
  return !a->is_file && !tool->changes;
}

static void on_event(void *arg, enum conversation_event event, const char *text, const json_t *arguments) {
  struct answer *a = arg;
  switch (event) {
  case CONVERSATION_TEXT:
    if (!a->is_file)
      add_event(a, "text", json_pack("{s:s}", "text", text));
    break;
  case CONVERSATION_LOOKUP:
    add_event(a, "lookup", json_pack("{s:s, s:O?}", "tool", text, "arguments", arguments));
    break;
  case CONVERSATION_END:
    if (a->is_file)
      check_file(a, text);
    else
      add_event(a, "end", json_pack("{s:s}", "answer", text));
    break;
  case CONVERSATION_FAILED:
    add_error(a, text);
    break;
  }
}

static void start(struct api_request *r, bool is_file) {
  static const struct api_stream_ops ops = {.fill = fill, .free = answer_free};
  const char *question = json_string_value(json_object_get(r->json, "question"));
  struct err err;
  api_audit_skip(r); /* nothing changes */
  if (!question || !*question) {
    api_fail_with(r, ERR_INVALID, "question: a string is required");
    return;
  }
  if (!conversation_settings(&r->api->cache)) {
    struct api_json json = api_reply_json(r, 200);
    api_json_bool(&json, "assistant", false);
    api_reply_end(r);
    return;
  }
  struct answer *a = xcalloc(1, sizeof *a);
  *a = (struct answer){.request = r, .events = BUF_INIT(EVENTS_MAX), .is_file = is_file};
  a->redactor = is_file ? redactor_new(&r->api->cache, &r->api->keyring, &r->who, &err) : NULL;
  const struct conversation_options options = {.api = r->api,
                                               .who = &r->who,
                                               .from = &r->from,
                                               .task = is_file ? generate_task : ask_task,
                                               .question = question,
                                               .offers = only_reads,
                                               .on_event = on_event,
                                               .arg = a};
  if (!is_file || a->redactor)
    a->conversation = conversation_start(&options, &err);
  if (a->conversation) {
    api_reply_stream(r, &ops, a);
    return;
  }
  api_fail(r, &err);
  answer_free(a);
}

void api_post_ask(struct api_request *r) {
  start(r, false);
}

void api_post_generate(struct api_request *r) {
  start(r, true);
}
