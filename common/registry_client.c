#include "common/registry_client.h"

#include <arpa/inet.h>
#include <curl/curl.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/alloc.h"
#include "common/curl_setup.h"
#include "common/packages/version.h"
#include "common/http/http.h"
#include "common/json.h"

#define LOGIN_MS 20000L
#define TRY_MS 10000L
#define LOGIN_MAX ((size_t)1 << 20)
#define REDIRECTS_MAX 5L

bool registry_challenge(const char *header, const char *name, char *out, size_t size) {
  char wanted[64];
  int len = snprintf(wanted, sizeof wanted, "%s=\"", name);
  const char *at = strcasestr(header, wanted), *end = at ? strchr(at + len, '"') : NULL;
  return end && (size_t)snprintf(out, size, "%.*s", (int)(end - at - len), at + len) < size;
}

/* ---- requests ---- */

static size_t on_body(char *data, size_t size, size_t count, void *arg) {
  struct registry_answer *a = arg;
  return buf_add(&a->body, data, size * count) == 0 ? size * count : 0;
}

/* Link: <URL>; rel="next", <URL>; rel="prev". Returns false when the next page's address is too long. */
static bool next_link(const char *header, size_t len, char out[REGISTRY_HEADER_MAX]) {
  char *text = xstrndup(header, len), *save = NULL;
  bool fits = true;
  strtok_r(text, "<", &save);
  for (char *link; (link = strtok_r(NULL, "<", &save));) {
    const char *end = strchr(link, '>');
    if (end && (strcasestr(end, "next") || !strcasestr(end, "rel=")))
      fits = snprintf(out, REGISTRY_HEADER_MAX, "%.*s", (int)(end - link), link) < REGISTRY_HEADER_MAX;
  }
  free(text);
  return fits;
}

bool registry_resolve(const char *base, const char *link, char out[REGISTRY_HEADER_MAX]) {
  CURLU *url = allocated(curl_url());
  char *text = NULL;
  bool ok = curl_url_set(url, CURLUPART_URL, base, 0) == CURLUE_OK && curl_url_set(url, CURLUPART_URL, link, 0) == CURLUE_OK &&
            curl_url_get(url, CURLUPART_URL, &text, CURLU_NO_DEFAULT_PORT) == CURLUE_OK &&
            snprintf(out, REGISTRY_HEADER_MAX, "%s", text) < REGISTRY_HEADER_MAX;
  curl_free(text);
  curl_url_cleanup(url);
  return ok;
}

static size_t on_header(char *data, size_t size, size_t count, void *arg) {
  struct registry_answer *a = arg;
  size_t len = size * count;
  if (len > 17 && strncasecmp(data, "www-authenticate:", 17) == 0)
    snprintf(a->challenge, sizeof a->challenge, "%.*s", (int)(len - 17), data + 17);
  if (len > 5 && strncmp(data, "HTTP/", 5) == 0) /* after a redirect */
    *a->next = 0;
  if (len > 5 && strncasecmp(data, "link:", 5) == 0 && !next_link(data, len, a->next))
    return 0;
  return len;
}

/* user: sent as a Basic login; token: as a Bearer. Either may be "". */
static int get(const char *url, const char *user, const char *password, const char *token, const struct registry_want *want,
               struct registry_answer *a, struct err *err) {
  char why[CURL_ERROR_SIZE] = "", accept[400];
  const char *scheme = strncmp(url, "http://", 7) == 0 ? "http" : "https";
  long redirects = 0;
  CURL *curl = allocated(curl_easy_init());
  *a = (struct registry_answer){.body = BUF_INIT(want->max)};
  snprintf(accept, sizeof accept, "Accept: %s", want->accept ? want->accept : "*/*");
  struct curl_slist *headers = allocated(curl_slist_append(NULL, accept));
  curl_setup(curl, url, scheme, why);
  curl_easy_setopt(curl, CURLOPT_FOLLOWLOCATION, want->redirects ? 1L : 0L); /* libcurl sends the login only to the first host */
  curl_easy_setopt(curl, CURLOPT_MAXREDIRS, REDIRECTS_MAX);
  curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
  curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, want->ms);
  curl_easy_setopt(curl, CURLOPT_USERAGENT, orca_user_agent);
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_body);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, a);
  curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, on_header);
  curl_easy_setopt(curl, CURLOPT_HEADERDATA, a);
  if (*token) {
    curl_easy_setopt(curl, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
    curl_easy_setopt(curl, CURLOPT_XOAUTH2_BEARER, token);
  } else if (*user) {
    curl_easy_setopt(curl, CURLOPT_HTTPAUTH, CURLAUTH_BASIC);
    curl_easy_setopt(curl, CURLOPT_USERNAME, user);
    curl_easy_setopt(curl, CURLOPT_PASSWORD, password);
  }
  CURLcode rc = curl_easy_perform(curl);
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &a->status);
  curl_easy_getinfo(curl, CURLINFO_REDIRECT_COUNT, &redirects);
  char *last = NULL;
  if (rc == CURLE_OK && *a->next && (curl_easy_getinfo(curl, CURLINFO_EFFECTIVE_URL, &last) != CURLE_OK || !registry_resolve(last, a->next, a->next)))
    rc = CURLE_URL_MALFORMAT;
  curl_easy_cleanup(curl);
  curl_slist_free_all(headers);
  if (redirects) /* another host may not ask for the registry's login */
    *a->challenge = 0;
  if (buf_failed(&a->body))
    return err_set(err, ERR_TOO_LARGE, "%.200s: larger than %zu KiB", url, want->max >> 10);
  return rc == CURLE_OK ? 0 : err_set(err, ERR_UNAVAILABLE, "%.200s: %.200s", url, *why ? why : curl_easy_strerror(rc));
}

/* ---- the login ---- */

/* Does what the registry's 401 asks for. */
static int log_in(const char *challenge, struct registry *r, struct err *err) {
  char realm[REGISTRY_HEADER_MAX], service[512] = "", scope[512] = "", escaped[2][1600], url[3 * REGISTRY_URL_MAX];
  const struct registry_want want = {.max = LOGIN_MAX, .ms = LOGIN_MS};
  struct registry_answer a;
  while (*challenge == ' ')
    challenge++;
  if (strncasecmp(challenge, "basic", 5) == 0) {
    r->basic = *r->user != 0;
    return r->basic ? 0 : err_set(err, ERR_UNAUTHENTICATED, "the registry requires credentials: run `orcactl registry login`");
  }
  registry_challenge(challenge, "service", service, sizeof service);
  registry_challenge(challenge, "scope", scope, sizeof scope);
  bool plain = strncmp(r->url, "http://", 7) == 0;
  if (strncasecmp(challenge, "bearer", 6) != 0 || !registry_challenge(challenge, "realm", realm, sizeof realm) ||
      (strncmp(realm, "https://", 8) != 0 && !(plain && strncmp(realm, "http://", 7) == 0)))
    return err_set(err, ERR_UNSUPPORTED, "the registry requires an unsupported authentication scheme");
  if (http_escape(service, escaped[0], sizeof escaped[0]) < 0 || http_escape(scope, escaped[1], sizeof escaped[1]) < 0)
    return err_set(err, ERR_INVALID, "the registry's authentication challenge is too long");
  snprintf(url, sizeof url, "%s%sservice=%s%s%s", realm, strchr(realm, '?') ? "&" : "?", escaped[0], *scope ? "&scope=" : "", escaped[1]);
  int rc = get(url, r->user, r->password, "", &want, &a, err);
  json_t *answer = rc == 0 ? json_loadb(buf_str(&a.body), a.body.len, 0, NULL) : NULL;
  const char *token = *json_text(answer, "token") ? json_text(answer, "token") : json_text(answer, "access_token");
  if (rc == 0 && (a.status >= 500 || a.status == 429))
    rc = err_set(err, ERR_UNAVAILABLE, "the registry's authentication server returned %ld", a.status);
  if (rc == 0 && (!*token || strlen(token) >= sizeof r->token))
    rc = err_set(err, ERR_UNAUTHENTICATED, "the registry rejected the credentials (%ld): run `orcactl registry login`", a.status);
  if (rc == 0)
    snprintf(r->token, sizeof r->token, "%s", token);
  json_decref(answer);
  buf_free(&a.body);
  return rc;
}

static bool is_loopback(const char *host) {
  char name[16];
  struct in_addr address;
  size_t len = strcspn(host, ":");
  if (len >= sizeof name)
    return false;
  snprintf(name, sizeof name, "%.*s", (int)len, host);
  return strcmp(name, "localhost") == 0 || (inet_pton(AF_INET, name, &address) == 1 && ntohl(address.s_addr) >> 24 == IN_LOOPBACKNET);
}

void registry_init(struct registry *r, const char *host, const char *user, const char *password) {
  host = strcmp(host, "docker.io") == 0 ? "registry-1.docker.io" : host;
  /* Docker speaks plain HTTP with registries on its own machine, too. */
  const char *scheme = is_loopback(host) ? "http" : "https";
  *r = (struct registry){.user = user, .password = password};
  snprintf(r->url, sizeof r->url, "%s://%.300s", scheme, host);
}

int registry_fetch(struct registry *r, const char *path, const struct registry_want *want, struct registry_answer *a, struct err *err) {
  char url[REGISTRY_URL_MAX + sizeof r->url], top[REGISTRY_HEADER_MAX];
  snprintf(url, sizeof url, "%s%.*s", *path == '/' ? r->url : "", REGISTRY_URL_MAX - 1, path);
  bool own = *path == '/' || (registry_resolve(r->url, "/", top) && strncasecmp(url, top, strlen(top)) == 0);
  if (strncmp(url, r->url, strcspn(r->url, "/")) != 0)
    return err_set(err, ERR_UNSUPPORTED, "%s returned a pagination link with a different protocol", r->url);
  for (int tries = 0;; tries++) {
    if (get(url, own && r->basic ? r->user : "", r->password, own ? r->token : "", want, a, err) < 0)
      return -1;
    if (a->status != 401 || tries || !own)
      break;
    buf_free(&a->body);
    if (log_in(a->challenge, r, err) < 0)
      return -1;
  }
  if (a->status == 200)
    return 0;
  return err_set(err,
                 a->status == 401   ? ERR_UNAUTHENTICATED
                 : a->status == 404 ? ERR_NOT_FOUND
                                    : ERR_UNAVAILABLE,
                 "%.200s: %ld%s", url, a->status, a->status == 401 || a->status == 403 ? ": run `orcactl registry login`" : "");
}

enum registry_verdict registry_try_login(struct registry *r, struct err *err) {
  const struct registry_want want = {.max = LOGIN_MAX, .ms = TRY_MS};
  struct registry_answer a = {0};
  int rc = registry_fetch(r, "/v2/", &want, &a, err);
  buf_free(&a.body);
  if (rc < 0)
    return err->code == ERR_UNAUTHENTICATED ? REGISTRY_REFUSES : REGISTRY_UNKNOWN;
  if (r->basic || *r->token)
    return REGISTRY_ACCEPTS;
  err_set(err, ERR_UNSUPPORTED, "the registry does not require authentication");
  return REGISTRY_UNKNOWN;
}
