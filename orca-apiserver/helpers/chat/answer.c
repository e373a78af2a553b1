#include "orca-apiserver/helpers/chat/answer.h"

#include <stdio.h>
#include <string.h>

#include "common/json.h"

#define TEXT_MAX ((size_t)1 << 20)

void answer_init(struct answer *a, void (*on_text)(void *arg, const char *text), void *arg) {
  *a = (struct answer){.raw = BUF_INIT(TEXT_MAX), .text = BUF_INIT(TEXT_MAX), .reasoning = BUF_INIT(TEXT_MAX), .on_text = on_text, .arg = arg};
  sse_init(&a->sse);
  for (size_t i = 0; i < ANSWER_CALLS_MAX; i++)
    a->calls[i] = (struct answer_call){.fields = json_object(), .function = json_object(), .arguments = BUF_INIT(TEXT_MAX)};
}

void answer_free(struct answer *a) {
  sse_free(&a->sse);
  buf_free(&a->raw);
  buf_free(&a->text);
  buf_free(&a->reasoning);
  for (size_t i = 0; i < ANSWER_CALLS_MAX; i++) {
    json_decref(a->calls[i].fields);
    json_decref(a->calls[i].function);
    buf_free(&a->calls[i].arguments);
  }
}

/* Servers that send whole calls may leave `index` out, or give the same one to all. */
static size_t index_of_call(const struct answer *a, const json_t *piece) {
  const json_t *index = json_object_get(piece, "index");
  const char *id = json_text(piece, "id");
  if (!json_is_integer(index))
    return *id || !a->call_count ? a->call_count : a->call_count - 1;
  size_t i = (size_t)json_integer_value(index);
  const char *known = i < a->call_count ? json_text(a->calls[i].fields, "id") : "";
  return *id && *known && strcmp(id, known) != 0 && *json_text(json_object_get(piece, "function"), "name") ? a->call_count : i;
}

/* Unknown fields too: Gemini refuses the next request unless it repeats the signature in `extra_content`. Later pieces have null or "" in their
 * place. */
static void keep_fields(struct answer *a, json_t *from, json_t *to) {
  const char *key;
  json_t *value;
  json_object_foreach(from, key, value) {
    if (strcmp(key, "index") == 0 || strcmp(key, "function") == 0 || strcmp(key, "arguments") == 0 || json_is_null(value) ||
        (json_is_string(value) && !json_string_length(value)))
      continue;
    a->field_bytes += strlen(key) + json_dumpb(value, NULL, 0, JSON_ENCODE_ANY | JSON_COMPACT);
    if (a->field_bytes > TEXT_MAX)
      return;
    if (json_is_object(value) && json_is_object(json_object_get(to, key)))
      json_object_update_recursive(json_object_get(to, key), value);
    else
      json_object_set(to, key, value);
  }
}

/* A piece of a call: its id and name come first, the arguments in pieces. */
static void add_call(struct answer *a, json_t *piece) {
  json_t *function = json_object_get(piece, "function");
  size_t i = index_of_call(a, piece);
  if (i >= ANSWER_CALLS_MAX) {
    snprintf(a->error, sizeof a->error, "the model called more than %d tools at once", ANSWER_CALLS_MAX);
    return;
  }
  struct answer_call *call = &a->calls[i];
  a->call_count = i + 1 > a->call_count ? i + 1 : a->call_count;
  keep_fields(a, piece, call->fields);
  keep_fields(a, function, call->function);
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
  buf_add_str(&a->reasoning, json_text(part, "reasoning_content"));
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
    json_t *whole = json_pack("{s:o, s:s}", "id", json_sprintf("call_%zu", i), "type", "function");
    json_t *function = json_pack("{s:s, s:s}", "name", "", "arguments", call->arguments.len ? buf_str(&call->arguments) : "{}");
    json_object_update(function, call->function);
    json_object_update(whole, call->fields);
    json_object_set_new(whole, "function", function);
    json_array_append_new(list, whole);
  }
  return list;
}

json_t *answer_end(struct answer *a, long status) {
  json_t *object = a->raw.len ? json_loadb(buf_str(&a->raw), a->raw.len, 0, NULL) : NULL;
  if (object) /* Gemini's errors come in an array */
    add_object(a, json_is_array(object) ? json_array_get(object, 0) : object);
  json_decref(object);
  bool too_large = a->field_bytes > TEXT_MAX || buf_failed(&a->reasoning) || buf_failed(&a->text) || buf_failed(&a->raw) ||
                   buf_failed(&a->sse.line) || buf_failed(&a->sse.data);
  for (size_t i = 0; i < a->call_count; i++)
    too_large |= buf_failed(&a->calls[i].arguments);
  if (too_large && !*a->error)
    snprintf(a->error, sizeof a->error, "the model's response is larger than %zu MiB", TEXT_MAX >> 20);
  if (status / 100 != 2)
    return json_pack("{s:o}", "error", json_sprintf("HTTP status %ld%s%s", status, *a->error ? ": " : "", a->error));
  if (*a->error)
    return json_pack("{s:s}", "error", a->error);
  if (!a->text.len && !a->call_count)
    return json_pack("{s:s}", "error", "the model returned an empty response");
  json_t *message = json_pack("{s:s, s:s}", "role", "assistant", "content", buf_str(&a->text));
  if (a->call_count)
    json_object_set_new(message, "tool_calls", calls_json(a));
  if (a->call_count && a->reasoning.len)
    json_object_set_new(message, "reasoning_content", json_string(buf_str(&a->reasoning)));
  return json_pack("{s:o, s:I}", "message", message, "tokens", (json_int_t)a->tokens);
}
