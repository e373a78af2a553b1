/* Sends one request to the server of a language model.
 *
 *   stdin    {"endpoint": URL up to /v1, "api_key", "timeout_ms", "request": the body of POST /chat/completions}
 *   stdout   a line {"text": PIECE} as each comes; then {"message", "tokens"}, or {"error"} */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/curl_setup.h"
#include "common/json.h"
#include "common/packages/version.h"
#include "orca-apiserver/helpers/chat/answer.h"

struct transfer {
  CURL *curl;
  struct answer answer;
};

static void print_line(json_t *line) {
  char *text = json_dumps(line, JSON_COMPACT);
  if (text && puts(text) >= 0)
    fflush(stdout);
  free(text);
  json_decref(line);
}

static void on_text(void *arg, const char *text) {
  (void)arg;
  print_line(json_pack("{s:s}", "text", text));
}

static size_t on_data(char *data, size_t size, size_t count, void *arg) {
  struct transfer *t = arg;
  const char *type = NULL;
  curl_easy_getinfo(t->curl, CURLINFO_CONTENT_TYPE, &type);
  return answer_feed(&t->answer, type && strncmp(type, "text/event-stream", 17) == 0, data, size * count) ? size * count : 0;
}

static json_t *send_request(const json_t *input, struct transfer *t) {
  char url[1200], why[CURL_ERROR_SIZE], *body = json_dumps(json_object_get(input, "request"), JSON_COMPACT);
  const char *endpoint = json_text(input, "endpoint"), *key = json_text(input, "api_key");
  size_t len = strlen(endpoint);
  struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/json");
  if (!body || !headers)
    return json_pack("{s:s}", "error", "not enough memory for a request");
  while (len && endpoint[len - 1] == '/')
    len--;
  snprintf(url, sizeof url, "%.*s/chat/completions", (int)len, endpoint);
  curl_setup(t->curl, url, "http,https", why);
  if (*key) {
    curl_easy_setopt(t->curl, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
    curl_easy_setopt(t->curl, CURLOPT_XOAUTH2_BEARER, key);
  }
  curl_easy_setopt(t->curl, CURLOPT_HTTPHEADER, headers);
  curl_easy_setopt(t->curl, CURLOPT_POSTFIELDS, body);
  curl_easy_setopt(t->curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)strlen(body));
  curl_easy_setopt(t->curl, CURLOPT_WRITEFUNCTION, on_data);
  curl_easy_setopt(t->curl, CURLOPT_WRITEDATA, t);
  curl_easy_setopt(t->curl, CURLOPT_TIMEOUT_MS, (long)json_integer_value(json_object_get(input, "timeout_ms")));
  CURLcode rc = curl_easy_perform(t->curl);
  long status = 0;
  curl_easy_getinfo(t->curl, CURLINFO_RESPONSE_CODE, &status);
  curl_slist_free_all(headers);
  free(body);
  if (rc != CURLE_OK && rc != CURLE_WRITE_ERROR) /* the latter: the answer says why */
    return json_pack("{s:s}", "error", *why ? why : curl_easy_strerror(rc));
  return answer_end(&t->answer, status);
}

int main(int argc, char **argv) {
  if (version_print_if_requested("orca-chat", argc, argv))
    return 0;

  json_error_t fault;
  json_t *input = json_loadf(stdin, 0, &fault);
  struct transfer t = {0};
  if (!json_is_object(input) || curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK || !(t.curl = curl_easy_init())) {
    print_line(json_pack("{s:s}", "error", "orca-chat received an invalid request"));
    return 1;
  }
  answer_init(&t.answer, on_text, NULL);
  print_line(send_request(input, &t));
  answer_free(&t.answer);
  curl_easy_cleanup(t.curl);
  json_decref(input);
  curl_global_cleanup();
  return 0;
}
