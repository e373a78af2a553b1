#include "orca-apiserver/helpers/git/commit_status.h"

#include <curl/curl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "common/crypto/crypto.h"
#include "common/packages/version.h"
#include "common/http/http.h"
#include "common/json.h"
#include "common/spec/git_address.h"

#define REQUEST_MS 20000L
#define ANSWER_MAX ((size_t)64 << 10)

int commit_status_url(const char *host, const char *repo, const char *commit, char out[COMMIT_STATUS_URL_MAX], struct err *err) {
  char web[GIT_NAME_MAX], name[GIT_NAME_MAX], escaped[3 * GIT_NAME_MAX];
  int n = COMMIT_STATUS_URL_MAX;
  if (!git_address_web(repo, web) || !git_address_name(repo, name))
    return err_set(err, ERR_INVALID, "the repository URL must include a host and a repository name");
  if (strcmp(host, "gitlab") == 0 && http_escape(name, escaped, sizeof escaped) == 0)
    n = snprintf(out, COMMIT_STATUS_URL_MAX, "%s/api/v4/projects/%s/statuses/%s", web, escaped, commit);
  else if (strcmp(host, "gitea") == 0)
    n = snprintf(out, COMMIT_STATUS_URL_MAX, "%s/api/v1/repos/%s/statuses/%s", web, name, commit);
  else if (strcmp(host, "github") == 0 && strcmp(web, "https://github.com") == 0)
    n = snprintf(out, COMMIT_STATUS_URL_MAX, "https://api.github.com/repos/%s/statuses/%s", name, commit);
  else if (strcmp(host, "github") == 0)
    n = snprintf(out, COMMIT_STATUS_URL_MAX, "%s/api/v3/repos/%s/statuses/%s", web, name, commit);
  return n < COMMIT_STATUS_URL_MAX ? 0 : err_set(err, ERR_INVALID, "the repository URL is too long");
}

const char *commit_status_state(const char *host, const char *state) {
  if (strcmp(host, "gitlab") == 0)
    return strcmp(state, "failure") == 0 ? "failed" : state;
  return strcmp(state, "running") == 0 ? "pending" : state;
}

/* GitLab calls the context a name. */
static char *body_of(const json_t *request) {
  const char *state = commit_status_state(json_text(request, "host"), json_text(request, "state")), *context = json_text(request, "context");
  bool gitlab = strcmp(json_text(request, "host"), "gitlab") == 0;
  json_t *body = json_pack("{s:s, s:s, s:s}", "state", state, "description", json_text(request, "description"), gitlab ? "name" : "context", context);
  if (body && *json_text(request, "url"))
    json_object_set(body, "target_url", json_object_get(request, "url"));
  char *text = body ? json_dumps(body, JSON_COMPACT) : NULL;
  json_decref(body);
  return text;
}

static size_t on_body(char *data, size_t size, size_t count, void *arg) {
  return buf_add(arg, data, size * count) == 0 ? size * count : 0;
}

static int send_status(CURL *curl, const char *url, const char *body, struct curl_slist *headers, struct err *err) {
  char why[CURL_ERROR_SIZE] = "";
  long status = 0;
  struct buf answer = BUF_INIT(ANSWER_MAX);
  curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, why);
  curl_easy_setopt(curl, CURLOPT_URL, url);
  curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, strncmp(url, "http://", 7) == 0 ? "http" : "https");
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, REQUEST_MS);
  curl_easy_setopt(curl, CURLOPT_USERAGENT, orca_user_agent);
  curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
  curl_easy_setopt(curl, CURLOPT_POSTFIELDS, body);
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_body);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, &answer);
  CURLcode rc = curl_easy_perform(curl);
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
  /* GitLab refuses `pending` and `running` for a status that is in progress already. */
  bool in_progress = status == 400 && (strstr(buf_str(&answer), "Cannot transition status via :enqueue") ||
                                       strstr(buf_str(&answer), "Cannot transition status via :run"));
  buf_free(&answer); /* what it says is not repeated: it is the host's text */
  if (rc != CURLE_OK)
    return err_set(err, ERR_UNAVAILABLE, "%.200s: %.200s", url, *why ? why : curl_easy_strerror(rc));
  if (status == 401 || status == 403 || status == 404)
    return err_set(err, ERR_DENIED, "%.200s: %ld: check that the status token has permission to set commit statuses", url, status);
  return status / 100 == 2 || in_progress ? 0 : err_set(err, ERR_UNAVAILABLE, "%.200s: %ld", url, status);
}

static int post(const json_t *request, struct err *err) {
  char url[COMMIT_STATUS_URL_MAX], authorization[1200];
  const char *host = json_text(request, "host");
  if (commit_status_url(host, json_text(request, "repo"), json_text(request, "commit"), url, err) < 0)
    return -1;
  snprintf(authorization, sizeof authorization, "Authorization: %s %.1100s", strcmp(host, "gitea") == 0 ? "token" : "Bearer",
           json_text(request, "token"));
  struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/json");
  struct curl_slist *all = headers ? curl_slist_append(headers, authorization) : NULL;
  crypto_wipe(authorization, sizeof authorization);
  char *body = body_of(request);
  CURL *curl = curl_easy_init();
  int rc = all && body && curl ? send_status(curl, url, body, all, err) : err_set(err, ERR_MEMORY, "not enough memory for a request");
  curl_easy_cleanup(curl);
  curl_slist_free_all(headers);
  free(body);
  return rc;
}

json_t *commit_status_post(const json_t *request) {
  struct err err;
  return post(request, &err) == 0 ? json_object() : json_pack("{s:s}", "error", err.msg);
}
