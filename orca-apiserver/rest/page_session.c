#include "orca-apiserver/rest/page_session.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/cleanup.h"
#include "orca-apiserver/access/session.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/access/login_urls.h"

/* orca-proxy, which ends TLS, says so. A client that says it falsely only gets a stricter cookie. */
static bool is_https(struct api_request *r) {
  const char *proto = api_request_header(r, "X-Forwarded-Proto");
  return proto && strcmp(proto, "https") == 0;
}

/* Browsers accept a cookie `__Host-…` only from this host itself and over TLS, so that no other host of the domain can set it. */
static const char *prefix(struct api_request *r) {
  return is_https(r) ? "__Host-" : "";
}

const char *page_cookie(struct api_request *r, const char *name, size_t *len) {
  char whole[32];
  snprintf(whole, sizeof whole, "%s%s", prefix(r), name);
  return session_cookie(api_request_header(r, "Cookie"), whole, len);
}

void page_cookie_set(struct api_request *r, const char *name, const char *text, int64_t seconds, const char *same_site) {
  snprintf(r->set_cookie, sizeof r->set_cookie, "%s%s=%s; Path=/; Max-Age=%" PRId64 "; HttpOnly; SameSite=%s%s", prefix(r), name, text, seconds,
           same_site, is_https(r) ? "; Secure" : "");
}

int page_origin(struct api_request *r, char out[PAGE_ORIGIN_MAX], struct err *err) {
  const char *host = api_request_header(r, "Host");
  if (!host || !*host || strlen(host) >= 300 || host[strspn(host, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.:-[]")])
    return err_set(err, ERR_INVALID, "the request has no valid Host header");

  snprintf(out, PAGE_ORIGIN_MAX, "%s://%s", is_https(r) ? "https" : "http", host);
  return 0;
}

void page_public_url(const struct api *api, char out[PAGE_ORIGIN_MAX]) {
  AUTO_FREE char *url = login_domain_url(&api->cache, api->config);
  snprintf(out, PAGE_ORIGIN_MAX, "%s", url ? url : "");
}

bool page_request_is_forged(struct api_request *r) {
  const char *from = api_request_header(r, "Sec-Fetch-Site");
  if (from && strcmp(from, "same-origin") != 0 && strcmp(from, "none") != 0)
    return true;
  return strcmp(r->method, "GET") != 0 && strcmp(r->method, "HEAD") != 0 && !api_request_header(r, "Orca-Page");
}

bool page_session_check(struct api_request *r) {
  size_t len;
  const char *text = page_cookie(r, "orca", &len);
  return text && !page_request_is_forged(r) && session_check(&r->api->cache, &r->api->keyring, text, len, api_now_ms(r->api), &r->who);
}

void page_session_set_cookie(struct api_request *r, const char *text, int64_t seconds) {
  page_cookie_set(r, "orca", text, seconds, "Strict");
}
