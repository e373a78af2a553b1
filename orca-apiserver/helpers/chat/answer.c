#include "orca-apiserver/helpers/chat/answer.h"

#include <stdio.h>

#include "common/json.h"

#define TEXT_MAX ((size_t)1 << 20)

void answer_init(struct answer *a, void (*on_text)(void *arg, const char *text), void *arg) {
  *a = (struct answer){.raw = BUF_INIT(TEXT_MAX), .text = BUF_INIT(TEXT_MAX), .on_text = on_text, .arg = arg};
  sse_init(&a->sse);
  for (size_t i = 0; i < ANSWER_CALLS_MAX; i++)
    a->calls[i].arguments = BUF_INIT(TEXT_MAX);
}

void answer_free(struct answer *a) {
  sse_free(&a->sse);
  buf_free(&a->raw);
  buf_free(&a->text);
  for (size_t i = 0; i < ANSWER_CALLS_MAX; i++)
    buf_free(&a->calls[i].arguments);
}

/* A piece of a call: its id and name come first, the arguments in pieces. Servers that send whole calls may leave `index` out. */
static void add_call(struct answer *a, const json_t *piece) {
  const json_t *index = json_object_get(piece, "index"), *function = json_object_get(piece, "function");
  size_t i = json_is_integer(index)                      ? (size_t)json_integer_value(index)
             : *json_text(piece, "id") || !a->call_count ? a->call_count
                                                         : a->call_count - 1;
  if (i >= ANSWER_CALLS_MAX) {
    snprintf(a->error, sizeof a->error, "the model calls more than %d tools at once", ANSWER_CALLS_MAX);
    return;
  }
  struct answer_call *call = &a->calls[i];
  a->call_count = i + 1 > a->call_count ? i + 1 : a->call_count;
  if (*json_text(piece, "id"))
    snprintf(call->id, sizeof call->id, "%s", json_text(piece, "id"));
  if (*json_text(function, "name"))
    snprintf(call->name, sizeof call->name, "%s", json_text(function, "name"));
  buf_add_str(&call->arguments, json_text(function, "arguments"));
}

static void add_object(struct answer *a, const json_t *object) {
  const json_t *error = json_object_get(object, "error"), *choice = json_array_get(json_object_get(object, "choices"), 0);
  const json_t *part = json_object_get(choice, "delta");
  json_t *piece;
  size_t i;
  if (error && !json_is_null(error))
    snprintf(a->error, sizeof a->error, "%.390s", json_is_string(error) ? json_string_value(error) : json_text(error, "message"));
  if (!part)
    part = json_object_get(choice, "message");
  const char *text = json_text(part, "content");
  if (*text) {
    buf_add_str(&a->text, text);
    a->on_text(a->arg, text);
  }
  json_array_foreach(json_object_get(part, "tool_calls"), i, piece) add_call(a, piece);
  long long tokens = json_integer_value(json_object_get(json_object_get(object, "usage"), "total_tokens"));
  a->tokens = tokens > a->tokens ? tokens : a->tokens;
}

static bool on_event(void *arg, const char *event, const char *data) {
  struct answer *a = arg;
  (void)event;
  json_t *object = json_loads(data, 0, NULL); /* the last event is [DONE] */
  if (json_is_object(object))
    add_object(a, object);
  json_decref(object);
  return !*a->error && !buf_failed(&a->text);
}

bool answer_feed(struct answer *a, bool is_events, const char *data, size_t len) {
  return is_events ? sse_feed(&a->sse, data, len, on_event, a) : buf_add(&a->raw, data, len) == 0;
}

static json_t *calls_json(struct answer *a) {
  json_t *list = json_array();
  for (size_t i = 0; i < a->call_count; i++) {
    struct answer_call *call = &a->calls[i];
    if (!*call->id)
      snprintf(call->id, sizeof call->id, "call_%zu", i);
    json_array_append_new(list, json_pack("{s:s, s:s, s:{s:s, s:s}}", "id", call->id, "type", "function", "function", "name", call->name, "arguments",
                                          call->arguments.len ? buf_str(&call->arguments) : "{}"));
  }
  return list;
}

json_t *answer_end(struct answer *a, long status) {
  json_t *object = a->raw.len ? json_loadb(buf_str(&a->raw), a->raw.len, 0, NULL) : NULL;
  if (json_is_object(object))
    add_object(a, object);
  json_decref(object);
  bool too_large = buf_failed(&a->text) || buf_failed(&a->raw) || buf_failed(&a->sse.line) || buf_failed(&a->sse.data);
  for (size_t i = 0; i < a->call_count; i++)
    too_large |= buf_failed(&a->calls[i].arguments);
  if (too_large && !*a->error)
    snprintf(a->error, sizeof a->error, "the model's answer is larger than %zu MiB", TEXT_MAX >> 20);
  if (status / 100 != 2)
    return json_pack("{s:o}", "error", json_sprintf("HTTP status %ld%s%s", status, *a->error ? ": " : "", a->error));
  if (*a->error)
    return json_pack("{s:s}", "error", a->error);
  if (!a->text.len && !a->call_count)
    return json_pack("{s:s}", "error", "the model answered nothing");
  json_t *message = json_pack("{s:s, s:s}", "role", "assistant", "content", buf_str(&a->text));
  if (a->call_count)
    json_object_set_new(message, "tool_calls", calls_json(a));
  return json_pack("{s:o, s:I}", "message", message, "tokens", (json_int_t)a->tokens);
}
