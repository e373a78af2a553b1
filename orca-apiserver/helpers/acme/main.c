/* Orders one certificate by ACME, or asks when one should be renewed. orca-apiserver starts it for each task; it keeps nothing and ends.
 *
 *   stdin    one line: {"directory", "ca_file", "email", "account_key", "names", "challenge", "dns_hook", "binding_id", "renews", "preflight"}; then
 *            "ready" for each challenge, and the key for "binding"
 *            renews: the certificate to renew, PEM, or ""; without "names", only its renewal information is asked for
 *            preflight, optional: {"resolver", "nodes", "proxies", "port", "insist"}; insist: a wrong finding ends the order
 *            lego, optional: {"program", "provider", "env", "secrets", "resolver", "check_propagation"}; secrets: values that no error may quote
 *   3        the program of "dns_hook", if the apiserver can run it
 *   stdout   {"account_key"} when one was made · {"checks"} of the preflight · {"challenge": {"name", "token", "key_authorization"}} ·
 *            {"binding"} when the key of [acme] eab_hmac_key is needed · in the end one of
 *            {"chain", "key", "renewal"}, {"renewal"}: {"start", "end", "explanation", "retry_after"}, or {} where the authority suggests nothing
 *            {"error", "retry_after", "preflight"}; preflight: it was not ordered, because of a wrong finding
 * Or it only asks DNS for the addresses of a name: {"lookup", "resolver"} is answered by {"addresses"} or {"error"}.
 * Keys travel through these pipes only, never through arguments. */
#include <curl/curl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/packages/version.h"
#include "common/json.h"
#include "common/tls/cert.h"
#include "orca-apiserver/helpers/acme/dns.h"
#include "orca-apiserver/helpers/acme/dns_hook.h"
#include "orca-apiserver/helpers/acme/lego.h"
#include "orca-apiserver/helpers/acme/order.h"
#include "orca-apiserver/helpers/acme/preflight_run.h"
#include "orca-apiserver/helpers/acme/renewal.h"

#define REQUEST_MS 30000L
#define RETRY_AFTER_MAX 86400L

struct client {
  CURL *curl;
  const char *ca_file, *dns_hook;
  const json_t *request;
  bool held_back; /* by the preflight */
};

static int say(json_t *line) {
  char *text = line ? json_dumps(line, JSON_COMPACT) : NULL;
  int rc = text && puts(text) >= 0 && fflush(stdout) == 0 ? 0 : -1;
  if (text)
    crypto_wipe(text, strlen(text));
  free(text);
  json_decref(line);
  return rc;
}

/* ---- requests ---- */

static size_t on_body(char *data, size_t size, size_t count, void *arg) {
  struct acme_answer *answer = arg;
  return buf_add(&answer->body, data, size * count) == 0 ? size * count : 0;
}

static size_t on_header(char *data, size_t size, size_t count, void *arg) {
  struct acme_answer *answer = arg;
  size_t len = size * count;
  const char *colon = memchr(data, ':', len);
  if (!colon)
    return len;
  size_t name = (size_t)(colon - data), from = name + 1, to = len;
  while (from < to && data[from] == ' ')
    from++;
  while (to > from && (data[to - 1] == '\r' || data[to - 1] == '\n' || data[to - 1] == ' '))
    to--;
  char *into = name == 8 && strncasecmp(data, "location", 8) == 0         ? answer->location
               : name == 12 && strncasecmp(data, "replay-nonce", 12) == 0 ? answer->nonce
                                                                          : NULL;
  if (into && to - from < ACME_HEADER_MAX) {
    memcpy(into, data + from, to - from);
    into[to - from] = 0;
  }
  if (name == 11 && strncasecmp(data, "retry-after", 11) == 0) { /* a date is ignored: the caller uses its own delay */
    long seconds = strtol(data + from, NULL, 10);
    answer->retry_after_s = (unsigned)(seconds < 0 ? 0 : seconds > RETRY_AFTER_MAX ? RETRY_AFTER_MAX : seconds);
  }
  return len;
}

static int fetch(void *arg, const char *method, const char *url, const char *body, struct acme_answer *answer, struct err *err) {
  struct client *c = arg;
  char why[CURL_ERROR_SIZE] = "";
  struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/jose+json");
  curl_easy_reset(c->curl);
  curl_easy_setopt(c->curl, CURLOPT_ERRORBUFFER, why);
  curl_easy_setopt(c->curl, CURLOPT_URL, url);
  curl_easy_setopt(c->curl, CURLOPT_PROTOCOLS_STR, "https");
  curl_easy_setopt(c->curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(c->curl, CURLOPT_TIMEOUT_MS, REQUEST_MS);
  curl_easy_setopt(c->curl, CURLOPT_USERAGENT, orca_user_agent);
  curl_easy_setopt(c->curl, CURLOPT_WRITEFUNCTION, on_body);
  curl_easy_setopt(c->curl, CURLOPT_WRITEDATA, answer);
  curl_easy_setopt(c->curl, CURLOPT_HEADERFUNCTION, on_header);
  curl_easy_setopt(c->curl, CURLOPT_HEADERDATA, answer);
  if (*c->ca_file)
    curl_easy_setopt(c->curl, CURLOPT_CAINFO, c->ca_file);
  if (strcmp(method, "HEAD") == 0) {
    curl_easy_setopt(c->curl, CURLOPT_NOBODY, 1L);
  } else if (body) {
    curl_easy_setopt(c->curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(c->curl, CURLOPT_POSTFIELDS, body);
  }
  CURLcode rc = curl_easy_perform(c->curl);
  curl_easy_getinfo(c->curl, CURLINFO_RESPONSE_CODE, &answer->status);
  curl_slist_free_all(headers);
  return rc == CURLE_OK ? 0 : err_set(err, ERR_UNAVAILABLE, "%.200s: %.200s", url, *why ? why : curl_easy_strerror(rc));
}

static int publish(void *arg, const char *name, const char *token, const char *key_authorization, struct err *err) {
  (void)arg;
  char line[64];
  json_t *challenge = json_pack("{s:{s:s, s:s, s:s}}", "challenge", "name", name, "token", token, "key_authorization", key_authorization);
  if (say(challenge) < 0 || !fgets(line, sizeof line, stdin) || strcmp(line, "ready\n") != 0)
    return err_set(err, ERR_CANCELLED, "the order was aborted");
  return 0;
}

static int check_first(struct client *c, const json_t *directory, struct err *err) {
  const json_t *settings = json_object_get(c->request, "preflight");
  const char *wrong;
  if (!settings)
    return 0;
  const char *name = json_string_value(json_array_get(json_object_get(c->request, "names"), 0));
  const struct preflight_run run = {.curl = c->curl,
                                    .settings = settings,
                                    .name = name ? name : "",
                                    .challenge = json_text(c->request, "challenge"),
                                    .directory = directory,
                                    .publish = publish,
                                    .arg = c};
  json_t *checks = preflight_run(&run, &wrong, err);
  if (!checks)
    return -1;
  c->held_back = wrong && json_is_true(json_object_get(settings, "insist"));
  if (c->held_back)
    err_set(err, ERR_UNPROCESSABLE, "%s", wrong);
  if (say(json_pack("{s:o}", "checks", checks)) < 0)
    return err_set(err, ERR_CANCELLED, "the order was aborted");
  return c->held_back ? -1 : 0;
}

static int set_record(void *arg, bool present, const char *name, const char *value, struct err *err) {
  const struct client *c = arg;
  return dns_hook_run(c->dns_hook, present, name, value, err);
}

static int binding_key(void *arg, struct buf *key, struct err *err) {
  (void)arg;
  char line[4096] = "";
  if (say(json_pack("{s:b}", "binding", 1)) < 0 || !fgets(line, sizeof line, stdin))
    return err_set(err, ERR_CANCELLED, "the order was aborted");
  line[strcspn(line, "\n")] = 0;
  int rc = buf_add_str(key, line) < 0 ? err_set(err, ERR_MEMORY, "out of memory") : 0;
  crypto_wipe(line, sizeof line);
  return rc;
}

static void pause_for(void *arg, unsigned ms) {
  (void)arg;
  nanosleep(&(struct timespec){.tv_sec = ms / 1000, .tv_nsec = (long)(ms % 1000) * 1000000}, NULL);
}

/* ---- */

static struct jws_key *open_account(const json_t *request, struct err *err) {
  const char *pem = json_text(request, "account_key");
  struct jws_key *key = jws_key_open(pem, err);
  if (!key || *pem)
    return key;
  struct buf made = BUF_INIT(TLS_PEM_MAX);
  int rc = jws_key_pem(key, &made, err);
  if (rc == 0 && say(json_pack("{s:s}", "account_key", buf_str(&made))) < 0)
    rc = err_set(err, ERR_CANCELLED, "the order was aborted");
  buf_wipe(&made);
  if (rc == 0)
    return key;
  jws_key_free(key);
  return NULL;
}

/* {} when the authority suggests nothing, or can't be asked now: the apiserver asks again later. */
static json_t *ask_renewal(const struct acme_io *io, const json_t *directory, const char *chain_pem) {
  struct renewal_window window;
  struct err err;
  if (renewal_ask(io, directory, chain_pem, &window, &err) <= 0)
    return json_object();
  return json_pack("{s:s, s:s, s:s, s:i}", "start", window.start, "end", window.end, "explanation", window.explanation, "retry_after",
                   (int)window.retry_after_s);
}

static int order_by_lego(const struct acme_io *io, const json_t *request, const struct jws_key *account, const struct acme_request *what,
                         struct acme_certificate *certificate, struct err *err) {
  char account_url[ACME_HEADER_MAX];
  const struct lego_order order = {.settings = json_object_get(request, "lego"),
                                   .server = json_text(request, "directory"),
                                   .ca_file = json_text(request, "ca_file"),
                                   .request = what,
                                   .account = account,
                                   .account_url = account_url};
  return acme_account(io, account, what, account_url, err) == 0 ? lego_order(&order, certificate, err) : -1;
}

static int order(const struct acme_io *io, struct client *client, const json_t *directory, struct acme_certificate *certificate, struct err *err) {
  const json_t *request = client->request, *list = json_object_get(request, "names");
  size_t count = json_array_size(list);
  const char **names = xcalloc(count + 1, sizeof *names);
  struct buf replaces = BUF_INIT(1024);
  for (size_t i = 0; i < count; i++) {
    const char *name = json_string_value(json_array_get(list, i));
    names[i] = name ? name : "";
  }
  if (*json_text(request, "renews") && renewal_id(json_text(request, "renews"), &replaces) < 0)
    buf_reset(&replaces);
  struct jws_key *account = check_first(client, directory, err) == 0 ? open_account(request, err) : NULL;
  const struct acme_request what = {.directory = directory,
                                    .email = json_text(request, "email"),
                                    .binding_id = json_text(request, "binding_id"),
                                    .replaces = buf_str(&replaces),
                                    .names = names,
                                    .name_count = count,
                                    .challenge = json_text(request, "challenge")};
  int rc = !account                           ? -1
           : json_object_get(request, "lego") ? order_by_lego(io, request, account, &what, certificate, err)
                                              : acme_order(io, account, &what, certificate, err);
  jws_key_free(account);
  buf_free(&replaces);
  free(names);
  return rc;
}

/* Says the result. */
static int carry_out(const json_t *request) {
  struct client client = {
      .curl = curl_easy_init(), .ca_file = json_text(request, "ca_file"), .dns_hook = json_text(request, "dns_hook"), .request = request};
  const struct acme_io io = {fetch, publish, set_record, binding_key, pause_for, &client};
  struct acme_certificate certificate = {.chain_pem = BUF_INIT((size_t)1 << 20), .key_pem = BUF_INIT(TLS_PEM_MAX)};
  struct err err;
  json_t *directory = client.curl ? acme_directory(&io, json_text(request, "directory"), &err) : NULL;
  int rc = directory ? 0 : -1;
  if (!client.curl)
    err_set(&err, ERR_MEMORY, "out of memory");
  if (rc == 0 && !json_object_get(request, "names")) {
    rc = say(json_pack("{s:o}", "renewal", ask_renewal(&io, directory, json_text(request, "renews"))));
  } else if (rc == 0 && (rc = order(&io, &client, directory, &certificate, &err)) == 0) {
    const char *chain = buf_str(&certificate.chain_pem);
    rc = say(json_pack("{s:s, s:s, s:o}", "chain", chain, "key", buf_str(&certificate.key_pem), "renewal", ask_renewal(&io, directory, chain)));
  } else {
    pb_make_utf8(err.msg); /* the server's words may have been cut inside a character */
    say(json_pack("{s:s, s:i, s:b}", "error", err.msg, "retry_after", (int)certificate.retry_after_s, "preflight", client.held_back));
  }
  buf_wipe(&certificate.key_pem);
  buf_free(&certificate.chain_pem);
  json_decref(directory);
  curl_easy_cleanup(client.curl);
  return rc;
}

static int look_up(const json_t *request) {
  uint8_t list[DNS_ADDRESSES_MAX][16];
  struct err err;
  struct dns *dns = dns_open(json_text(request, "resolver"), &err);
  int count = dns ? dns_addresses(dns, json_text(request, "lookup"), list, &err) : -1;
  dns_free(dns);
  if (count < 0)
    return say(json_pack("{s:s}", "error", err.msg));
  json_t *addresses = json_array();
  for (int i = 0; i < count; i++) {
    char text[INET6_ADDRSTRLEN];
    dns_address_text(list[i], text);
    json_array_append_new(addresses, json_string(text));
  }
  return say(json_pack("{s:o}", "addresses", addresses));
}

int main(int argc, char **argv) {
  if (version_print_if_requested("orca-acme", argc, argv))
    return 0;

  if (argc > 1) {
    puts("orca-acme is started by orca-apiserver to order a certificate: see man orca-acme");
    return 2;
  }
  char *line = NULL;
  size_t size = 0;
  crypto_private_process();
  curl_global_init(CURL_GLOBAL_DEFAULT);
  ssize_t len = getline(&line, &size, stdin);
  json_t *request = len > 0 ? json_loadb(line, (size_t)len, 0, NULL) : NULL;
  int rc = !json_is_object(request)             ? say(json_pack("{s:s}", "error", "the order is not JSON"))
           : json_object_get(request, "lookup") ? look_up(request)
                                                : carry_out(request);
  if (line)
    crypto_wipe(line, size);
  free(line);
  json_decref(request);
  curl_global_cleanup();
  return rc == 0 ? 0 : 1;
}
