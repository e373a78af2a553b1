#include "orca-apiserver/helpers/acme/preflight_run.h"

#include <string.h>

#include "common/cidr.h"
#include "common/crypto/crypto.h"
#include "common/packages/version.h"
#include "common/json.h"
#include "orca-apiserver/helpers/acme/dns.h"
#include "orca-apiserver/helpers/acme/jws.h"
#include "orca-apiserver/helpers/acme/preflight.h"
#include "orca-apiserver/helpers/acme/preflight_tls.h"

#define CONNECT_MS 4000L
#define REQUEST_MS 6000L
#define NETWORKS_MAX 256u
#define AUTHORITIES_MAX 8u

/* ---- addresses ---- */

static bool is_in(const json_t *list, const uint8_t address[16]) {
  size_t i;
  json_t *one;
  struct cidr network;
  json_array_foreach(list, i, one) if (i < NETWORKS_MAX && json_is_string(one) && cidr_parse(json_string_value(one), &network) &&
                                       cidr_has(&network, 1, address)) return true;
  return false;
}

/* Of one machine or one link: a name must not make this master send requests there. */
static bool is_local(const uint8_t address[16]) {
  static const char *const networks[] = {"0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/3", "::/127", "fe80::/10", "ff00::/8"};
  struct cidr network;
  for (size_t i = 0; i < sizeof networks / sizeof *networks; i++)
    if (cidr_parse(networks[i], &network) && cidr_has(&network, 1, address))
      return true;
  return false;
}

struct expected {
  const char *text;
  size_t seen;
  bool same;
};

static size_t compare_body(char *data, size_t size, size_t count, void *arg) {
  struct expected *e = arg;
  size_t len = size * count;
  e->same = e->same && e->seen + len <= strlen(e->text) && memcmp(e->text + e->seen, data, len) == 0;
  e->seen += len;
  return e->same ? len : 0; /* no more is read of another answer */
}

/* Requests the token from the address, as the authority will. */
static enum preflight_answer ask_http(CURL *curl, const char *name, const char *address, const char *token, const char *content) {
  char url[700], resolve[400];
  struct expected expected = {.text = content, .same = true};
  long status = 0;
  snprintf(url, sizeof url, "http://%.253s/.well-known/acme-challenge/%s", name, token);
  snprintf(resolve, sizeof resolve, "%.253s:80:%.45s", name, address);
  struct curl_slist *addresses = curl_slist_append(NULL, resolve);
  curl_easy_reset(curl);
  curl_easy_setopt(curl, CURLOPT_URL, url);
  curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http");
  curl_easy_setopt(curl, CURLOPT_RESOLVE, addresses);
  curl_easy_setopt(curl, CURLOPT_PROXY, "");
  curl_easy_setopt(curl, CURLOPT_FRESH_CONNECT, 1L);
  curl_easy_setopt(curl, CURLOPT_FORBID_REUSE, 1L);
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_MS);
  curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, REQUEST_MS);
  curl_easy_setopt(curl, CURLOPT_USERAGENT, orca_user_agent);
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, compare_body);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, &expected);
  CURLcode rc = curl_easy_perform(curl);
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
  curl_easy_reset(curl);
  curl_slist_free_all(addresses);
  if (status >= 300 && status < 400)
    return PREFLIGHT_REDIRECT;
  if (status)
    return status == 200 && expected.same && expected.seen == strlen(content) ? PREFLIGHT_TOKEN : PREFLIGHT_OTHER;
  return rc == CURLE_COULDNT_CONNECT || rc == CURLE_OPERATION_TIMEDOUT ? PREFLIGHT_CLOSED : PREFLIGHT_OTHER;
}

static int random_text(struct buf *out, struct err *err) {
  uint8_t bytes[24];
  if (crypto_random(bytes, sizeof bytes, err) < 0)
    return -1;
  jws_base64url(bytes, sizeof bytes, out);
  return buf_failed(out) ? err_set(err, ERR_MEMORY, "out of memory") : 0;
}

static int ask_addresses(const struct preflight_run *run, const uint8_t (*list)[16], struct preflight_address *addresses, size_t count,
                         struct err *err) {
  struct buf token = BUF_INIT(64), content = BUF_INIT(64);
  int rc = random_text(&token, err) < 0 || random_text(&content, err) < 0
               ? -1
               : run->publish(run->arg, run->name, buf_str(&token), buf_str(&content), err);
  for (size_t i = 0; rc == 0 && i < count; i++) {
    struct preflight_address *a = &addresses[i];
    dns_address_text(list[i], a->text);
    a->of_node = is_in(json_object_get(run->settings, "nodes"), list[i]);
    a->of_proxy = is_in(json_object_get(run->settings, "proxies"), list[i]);
    if (!a->of_node && is_local(list[i]))
      a->answer = PREFLIGHT_UNREACHABLE;
    else if (strcmp(run->challenge, "tls-alpn-01") == 0)
      a->answer = preflight_ask_tls(list[i], 443, run->name, buf_str(&content));
    else
      a->answer = ask_http(run->curl, run->name, a->text, buf_str(&token), buf_str(&content));
  }
  buf_free(&token);
  buf_free(&content);
  return rc;
}

/* ---- CAA ---- */

/* The records of the name, or of the nearest domain above it that has some (RFC 8659 section 3). */
static void check_caa(const struct preflight_run *run, struct dns *dns, struct preflight_facts *facts) {
  const json_t *identities = json_object_get(json_object_get(run->directory, "meta"), "caaIdentities");
  const char *authorities[AUTHORITIES_MAX];
  size_t count = 0, i;
  json_t *one;
  json_array_foreach(identities, i, one) if (json_is_string(one) && count < AUTHORITIES_MAX) authorities[count++] = json_string_value(one);
  if (!count)
    return; /* the authority does not say how a record would name it */
  struct dns_caa records[DNS_CAA_MAX];
  struct err err;
  int found = 0;
  bool wildcard = run->name[0] == '*';
  const char *at = run->name + (wildcard ? 2 : 0), *dot = at;
  for (; dot && (found = dns_caa(dns, at, records, &err)) == 0; at = dot ? dot + 1 : at)
    dot = strchr(at, '.');
  facts->caa_name = at;
  facts->authority = authorities[0];
  if (found < 0)
    facts->caa = PREFLIGHT_CAA_UNKNOWN;
  else if (!preflight_caa_allows(records, (size_t)found, wildcard, authorities, count))
    facts->caa = PREFLIGHT_CAA_REFUSES;
}

/* ---- */

static json_t *to_json(const struct preflight_finding *findings, size_t count, const char **ret_wrong) {
  json_t *list = json_array();
  *ret_wrong = NULL;
  for (size_t i = 0; i < count; i++) {
    json_t *one = json_pack("{s:s, s:i, s:s}", "check", findings[i].check, "level", (int)findings[i].level, "text", findings[i].text);
    json_array_append_new(list, one);
    if (findings[i].level == PREFLIGHT_WRONG && !*ret_wrong)
      *ret_wrong = json_text(one, "text");
  }
  return list;
}

json_t *preflight_run(const struct preflight_run *run, const char **ret_wrong, struct err *err) {
  bool by_dns = strcmp(run->challenge, "dns-01") == 0, by_alpn = strcmp(run->challenge, "tls-alpn-01") == 0;
  struct preflight_address addresses[DNS_ADDRESSES_MAX];
  struct preflight_finding findings[PREFLIGHT_FINDINGS_MAX];
  uint8_t list[DNS_ADDRESSES_MAX][16];
  struct preflight_facts facts = {.name = run->name,
                                  .port = by_alpn ? 443 : 80,
                                  .proxy_port = (unsigned)json_integer_value(json_object_get(run->settings, "port")),
                                  .by_dns = by_dns,
                                  .addresses = addresses};
  struct dns *dns = dns_open(json_text(run->settings, "resolver"), err);
  if (!dns)
    return NULL;
  int count = by_dns ? 0 : dns_addresses(dns, run->name, list, err), rc = 0;
  facts.dns_failed = count < 0;
  facts.address_count = count < 0 ? 0 : (size_t)count;
  if (count > 0)
    rc = ask_addresses(run, list, addresses, facts.address_count, err);
  if (rc == 0)
    check_caa(run, dns, &facts);
  dns_free(dns);
  return rc == 0 ? to_json(findings, preflight_judge(&facts, findings), ret_wrong) : NULL;
}
