#include "orcactl/import/engine.h"

#include <curl/curl.h>
#include <stdbool.h>

#include "common/alloc.h"
#include "common/json.h"

#define ANSWER_MAX ((size_t)64 << 20)
#define TIMEOUT_SECONDS 30L

static size_t collect(char *data, size_t size, size_t count, void *arg) {
  return buf_add(arg, data, size * count) < 0 ? 0 : size * count;
}

static json_t *call(const char *socket, const char *path, bool post, struct err *err) {
  char url[512], why[CURL_ERROR_SIZE] = "";
  struct buf answer = BUF_INIT(ANSWER_MAX);
  CURL *curl = allocated(curl_easy_init());
  json_t *json = NULL;
  long status = 0;
  snprintf(url, sizeof url, "http://docker%s", path);
  curl_easy_setopt(curl, CURLOPT_UNIX_SOCKET_PATH, socket);
  curl_easy_setopt(curl, CURLOPT_URL, url);
  curl_easy_setopt(curl, CURLOPT_PROXY, "");
  curl_easy_setopt(curl, CURLOPT_TIMEOUT, TIMEOUT_SECONDS);
  curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, why);
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, collect);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, &answer);
  if (post)
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, "");
  CURLcode rc = curl_easy_perform(curl);
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
  bool done = post && (status == 204 || status == 304); /* 304: it was so already */
  if (rc == CURLE_OK)
    json = done ? json_true() : json_loadb(buf_str(&answer), answer.len, 0, NULL);
  const char *message = json_text_or_null(json, "message");
  if (rc != CURLE_OK)
    err_set(err, ERR_IO, "cannot connect to Docker at %s: %s", socket, *why ? why : curl_easy_strerror(rc));
  else if (!done && (status != 200 || !json))
    err_set(err, status == 404 ? ERR_NOT_FOUND : ERR_IO, "Docker returned HTTP %ld: %.300s", status, message ? message : "invalid JSON");
  if (!done && status != 200) {
    json_decref(json);
    json = NULL;
  }
  curl_easy_cleanup(curl);
  buf_free(&answer);
  return json;
}

json_t *engine_get(const char *socket, const char *path, struct err *err) {
  return call(socket, path, false, err);
}

int engine_post(const char *socket, const char *path, struct err *err) {
  json_t *answer = call(socket, path, true, err);
  json_decref(answer);
  return answer ? 0 : -1;
}
