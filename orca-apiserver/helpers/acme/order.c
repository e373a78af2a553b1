#include "orca-apiserver/helpers/acme/order.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/tls/cert.h"

#define NONCE_TRIES 20u /* a server may refuse a nonce for no fault of ours (RFC 8555 section 6.5) */
#define POLLS 60u
#define POLL_FIRST_MS 200u /* doubled with each try */
#define POLL_MS_MAX 10000u

struct session {
  const struct acme_io *io;
  const struct jws_key *account;
  const struct acme_request *request;
  char kid[ACME_HEADER_MAX], nonce[ACME_HEADER_MAX];
  unsigned retry_after_s;
};

/* Sets *err from a problem document (RFC 7807), or to the HTTP status without one. */
static int refused(struct session *s, const char *what, const struct acme_answer *answer, struct err *err) {
  json_t *problem = json_loadb((const char *)answer->body.data, answer->body.len, 0, NULL);
  const char *detail = json_text(problem, "detail"), *type = json_text(problem, "type");
  s->retry_after_s = answer->retry_after_s;
  if (*detail || *type)
    err_set(err, ERR_UNPROCESSABLE, "%s: ACME server error: %.300s%s%.100s%s", what, detail, *type ? " (" : "", type, *type ? ")" : "");
  else
    err_set(err, ERR_UNPROCESSABLE, "%s: the ACME server returned status %ld without details", what, answer->status);
  json_decref(problem);
  return -1;
}

static int fetch(struct session *s, const char *method, const char *url, const char *body, struct acme_answer *answer, struct err *err) {
  buf_reset(&answer->body);
  answer->status = 0;
  answer->location[0] = answer->nonce[0] = 0;
  answer->retry_after_s = 0;
  if (s->io->fetch(s->io->arg, method, url, body, answer, err) < 0)
    return -1;
  memcpy(s->nonce, answer->nonce, sizeof s->nonce);
  return 0;
}

/* Whether the answer is a problem document of that type, one of section 6.7. */
static bool is_problem(const struct acme_answer *answer, const char *type) {
  static const char prefix[] = "urn:ietf:params:acme:error:";
  json_t *problem = answer->status >= 400 ? json_loadb((const char *)answer->body.data, answer->body.len, 0, NULL) : NULL;
  const char *given = json_text(problem, "type");
  bool is = strncmp(given, prefix, sizeof prefix - 1) == 0 && strcmp(given + sizeof prefix - 1, type) == 0;
  json_decref(problem);
  return is;
}

/* payload "": POST-as-GET. ret may be NULL; else it gets the answer's JSON. */
static int post(struct session *s, const char *what, const char *url, const char *payload, struct acme_answer *answer, json_t **ret,
                struct err *err) {
  for (unsigned tries = 0; tries < NONCE_TRIES; tries++) {
    if (!s->nonce[0] && fetch(s, "HEAD", json_text(s->request->directory, "newNonce"), NULL, answer, err) < 0)
      return err_context(err, "%s", what);
    json_t *body = jws_sign(s->account, url, s->nonce, s->kid[0] ? s->kid : NULL, payload, err);
    char *text = body ? json_dumps(body, JSON_COMPACT) : NULL;
    json_decref(body);
    s->nonce[0] = 0;
    int rc = text ? fetch(s, "POST", url, text, answer, err) : -1;
    free(text);
    if (rc < 0)
      return err_context(err, "%s", what);
    if (!is_problem(answer, "badNonce"))
      break;
  }
  if (answer->status < 200 || answer->status > 299)
    return refused(s, what, answer, err);
  if (!ret)
    return 0;
  *ret = json_loadb((const char *)answer->body.data, answer->body.len, 0, NULL);
  return json_is_object(*ret) ? 0 : err_set(err, ERR_UNPROCESSABLE, "%s: the ACME server's response is not JSON", what);
}

/* A new account, or the existing one of this key. binding: the externalAccountBinding, or NULL; taken. */
static int post_account(struct session *s, bool existing, json_t *binding, struct acme_answer *answer, struct err *err) {
  json_t *payload = existing ? json_pack("{s:b}", "onlyReturnExisting", 1) : json_pack("{s:b}", "termsOfServiceAgreed", 1);
  if (*s->request->email && !existing)
    json_object_set_new(payload, "contact", json_pack("[o]", json_sprintf("mailto:%s", s->request->email)));
  if (binding)
    json_object_set_new(payload, "externalAccountBinding", binding);
  char *text = payload ? json_dumps(payload, JSON_COMPACT) : NULL;
  json_decref(payload);
  int rc =
      text ? post(s, "account", json_text(s->request->directory, "newAccount"), text, answer, NULL, err) : err_set(err, ERR_MEMORY, "out of memory");
  free(text);
  return rc;
}

static int create_bound_account(struct session *s, struct acme_answer *answer, struct err *err) {
  struct buf key = BUF_INIT(4096);
  int rc = s->io->binding_key(s->io->arg, &key, err);
  json_t *binding =
      rc == 0 ? jws_bind_account(s->account, json_text(s->request->directory, "newAccount"), s->request->binding_id, buf_str(&key), err) : NULL;
  buf_wipe(&key);
  return binding ? post_account(s, false, binding, answer, err) : -1;
}

static int open_account(struct session *s, struct acme_answer *answer, struct err *err) {
  int rc = post_account(s, *s->request->binding_id, NULL, answer, err);
  if (rc < 0 && *s->request->binding_id &&
      (is_problem(answer, "accountDoesNotExist") ||
       is_problem(answer, "externalAccountRequired"))) /* some authorities want the binding even for a lookup */
    rc = create_bound_account(s, answer, err);
  if (rc < 0)
    return -1;
  if (!answer->location[0])
    return err_set(err, ERR_UNPROCESSABLE, "account: the ACME server did not return an account URL");
  memcpy(s->kid, answer->location, sizeof s->kid);
  return 0;
}

/* Polls the object until its status is neither "pending" nor "processing". */
static int poll_status(struct session *s, const char *what, const char *url, struct acme_answer *answer, json_t **ret, struct err *err) {
  for (unsigned polls = 0; polls < POLLS; polls++) {
    if (post(s, what, url, "", answer, ret, err) < 0)
      return -1;
    const char *status = json_text(*ret, "status");
    if (strcmp(status, "pending") != 0 && strcmp(status, "processing") != 0)
      return 0;
    json_decref(*ret);
    *ret = NULL;
    unsigned ms = answer->retry_after_s ? answer->retry_after_s * 1000 : POLL_FIRST_MS << (polls < 6 ? polls : 6);
    s->io->wait(s->io->arg, ms < POLL_MS_MAX ? ms : POLL_MS_MAX);
  }
  return err_set(err, ERR_TIMEOUT, "%s: timed out waiting for the ACME server", what);
}

static const json_t *challenge_of(const json_t *authorization, const char *type) {
  size_t i;
  json_t *one;
  json_array_foreach(json_object_get(authorization, "challenges"), i, one) if (strcmp(json_text(one, "type"), type) == 0) return one;
  return NULL;
}

/* Returns whether the token has only the characters that RFC 8555 section 8.3 allows: it becomes part of a path. */
static bool is_token(const char *text) {
  size_t len = strlen(text);
  return len && len <= 256 && strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_") == len;
}

/* RFC 8555 section 8.4: the hash of the key authorization, as a TXT record. */
static int set_record(struct session *s, bool present, const char *domain, const struct buf *key_authorization, struct err *err) {
  uint8_t hash[32];
  char name[300];
  struct buf value = BUF_INIT(64);
  crypto_sha256(key_authorization->data, key_authorization->len, hash);
  jws_base64url(hash, sizeof hash, &value);
  snprintf(name, sizeof name, "_acme-challenge.%.253s", domain);
  int rc = s->io->set_record(s->io->arg, present, name, buf_str(&value), err);
  buf_free(&value);
  return rc;
}

static bool by_dns(const struct session *s) {
  return strcmp(s->request->challenge, "dns-01") == 0;
}

/* Completes a challenge for the domain and asks the server to validate it. */
static int answer_challenge(struct session *s, const char *name, const json_t *challenge, const char *authorization_url, struct acme_answer *answer,
                            json_t **ret, struct err *err) {
  const char *token = json_text(challenge, "token");
  struct buf key_authorization = BUF_INIT(1024);
  int rc = jws_key_authorization(s->account, token, &key_authorization) < 0 ? err_set(err, ERR_MEMORY, "out of memory") : 0;
  if (rc == 0)
    rc = by_dns(s) ? set_record(s, true, name, &key_authorization, err) : s->io->publish(s->io->arg, name, token, buf_str(&key_authorization), err);
  if (rc == 0) {
    rc = post(s, name, json_text(challenge, "url"), "{}", answer, NULL, err);
    if (rc == 0)
      rc = poll_status(s, name, authorization_url, answer, ret, err);
    struct err left;
    if (by_dns(s))
      (void)set_record(s, false, name, &key_authorization, &left); /* a remaining record is harmless */
  }
  buf_free(&key_authorization);
  return rc;
}

/* The name becomes an argument of dns_hook, which can change records of other domains too. That of a wildcard has no "*." (section 7.1.4). */
static bool is_ordered(const struct acme_request *request, const char *name) {
  for (size_t i = 0; i < request->name_count; i++)
    if (strcasecmp(request->names[i] + (strncmp(request->names[i], "*.", 2) == 0 ? 2 : 0), name) == 0)
      return true;
  return false;
}

static int authorize(struct session *s, const char *url, struct acme_answer *answer, struct err *err) {
  const char *type = s->request->challenge;
  json_t *authorization = NULL, *after = NULL;
  int rc = post(s, "authorization", url, "", answer, &authorization, err);
  const char *name = json_text(json_object_get(authorization, "identifier"), "value");
  const json_t *challenge = challenge_of(authorization, type);
  if (rc == 0 && strcmp(json_text(authorization, "status"), "valid") != 0) {
    if (!is_ordered(s->request, name))
      rc = err_set(err, ERR_UNPROCESSABLE, "the ACME server requested validation of %.200s, which was not ordered", name);
    else if (!challenge || !is_token(json_text(challenge, "token")))
      rc = err_set(err, ERR_UNPROCESSABLE, "%s: the ACME server offers no %s challenge", name, type);
    if (rc == 0)
      rc = answer_challenge(s, name, challenge, url, answer, &after, err);
    if (rc == 0 && strcmp(json_text(after, "status"), "valid") != 0) {
      const json_t *why = json_object_get(challenge_of(after, type), "error");
      rc = err_set(err, ERR_UNPROCESSABLE, "validation of %s failed: %.300s (%.100s)", name,
                   *json_text(why, "detail") ? json_text(why, "detail") : "the ACME server gave no reason",
                   *json_text(why, "type") ? json_text(why, "type") : "no type");
    }
  }
  json_decref(authorization);
  json_decref(after);
  return rc;
}

static char *order_payload(const struct acme_request *request, bool replaces) {
  json_t *list = json_array();
  for (size_t i = 0; i < request->name_count; i++)
    json_array_append_new(list, json_pack("{s:s, s:s}", "type", "dns", "value", request->names[i]));
  json_t *payload = json_pack("{s:o}", "identifiers", list);
  if (replaces)
    json_object_set_new(payload, "replaces", json_string(request->replaces));
  char *text = payload ? json_dumps(payload, JSON_COMPACT) : NULL;
  json_decref(payload);
  return text;
}

static char *finalize_payload(const struct acme_request *request, struct buf *key_pem, struct err *err) {
  struct buf der = BUF_INIT(TLS_REQUEST_MAX), csr = BUF_INIT(2 * TLS_REQUEST_MAX);
  char *text = NULL;
  if (tls_key_and_request(request->names, request->name_count, key_pem, &der, err) == 0) {
    jws_base64url(der.data, der.len, &csr);
    json_t *payload = json_pack("{s:s}", "csr", buf_str(&csr));
    text = payload ? json_dumps(payload, JSON_COMPACT) : NULL;
    json_decref(payload);
    if (!text)
      err_set(err, ERR_MEMORY, "out of memory");
  }
  buf_free(&der);
  buf_free(&csr);
  return text;
}

/* Names the certificate that is renewed (RFC 9773 section 5) where the server knows that field. A refused order is repeated without it: the
 * certificate may be unknown, replaced already, or of an account whose key was lost, and servers have different errors for each. */
static int post_order(struct session *s, struct acme_answer *answer, json_t **ret, struct err *err) {
  bool replaces = *s->request->replaces && *json_text(s->request->directory, "renewalInfo");
  for (;;) {
    char *text = order_payload(s->request, replaces);
    int rc =
        text ? post(s, "order", json_text(s->request->directory, "newOrder"), text, answer, ret, err) : err_set(err, ERR_MEMORY, "out of memory");
    free(text);
    if (rc == 0 || !replaces || answer->status < 400 || answer->status > 499 || is_problem(answer, "rateLimited"))
      return rc;
    replaces = false;
  }
}

static int certify(struct session *s, struct acme_answer *answer, struct acme_certificate *ret, struct err *err) {
  json_t *order = NULL, *done = NULL, *one;
  size_t i;
  char at[ACME_HEADER_MAX];
  int rc = post_order(s, answer, &order, err);
  memcpy(at, answer->location, sizeof at);
  if (rc == 0)
    json_array_foreach(json_object_get(order, "authorizations"), i, one) {
      const char *url = json_string_value(one);
      if (rc == 0)
        rc = authorize(s, url ? url : "", answer, err);
    }
  char *text = rc == 0 ? finalize_payload(s->request, &ret->key_pem, err) : NULL;
  if (rc == 0)
    rc = text ? post(s, "finalize", json_text(order, "finalize"), text, answer, NULL, err) : -1;
  free(text);
  if (rc == 0)
    rc = poll_status(s, "order", at, answer, &done, err);
  if (rc == 0 && strcmp(json_text(done, "status"), "valid") != 0)
    rc = err_set(err, ERR_UNPROCESSABLE, "order: status is %.20s: %.300s", json_text(done, "status"),
                 json_text(json_object_get(done, "error"), "detail"));
  if (rc == 0)
    rc = post(s, "certificate", json_text(done, "certificate"), "", answer, NULL, err);
  if (rc == 0 && buf_add(&ret->chain_pem, answer->body.data, answer->body.len) < 0)
    rc = err_set(err, ERR_MEMORY, "out of memory");
  json_decref(order);
  json_decref(done);
  return rc;
}

json_t *acme_directory(const struct acme_io *io, const char *url, struct err *err) {
  struct session s = {.io = io};
  struct acme_answer answer = {.body = BUF_INIT((size_t)1 << 20)};
  int rc = fetch(&s, "GET", url, NULL, &answer, err);
  if (rc == 0 && answer.status != 200)
    rc = refused(&s, "directory", &answer, err);
  json_t *directory = rc == 0 ? json_loadb((const char *)answer.body.data, answer.body.len, 0, NULL) : NULL;
  buf_free(&answer.body);
  if (rc < 0 || (*json_text(directory, "newNonce") && *json_text(directory, "newAccount") && *json_text(directory, "newOrder")))
    return directory;
  json_decref(directory);
  err_set(err, ERR_UNPROCESSABLE, "%.200s is not the directory of an ACME server", url);
  return NULL;
}

int acme_account(const struct acme_io *io, const struct jws_key *account, const struct acme_request *request, char url[ACME_HEADER_MAX],
                 struct err *err) {
  struct session s = {.io = io, .account = account, .request = request};
  struct acme_answer answer = {.body = BUF_INIT((size_t)1 << 20)};
  int rc = open_account(&s, &answer, err);
  memcpy(url, s.kid, sizeof s.kid);
  buf_free(&answer.body);
  return rc;
}

int acme_order(const struct acme_io *io, const struct jws_key *account, const struct acme_request *request, struct acme_certificate *ret,
               struct err *err) {
  struct session s = {.io = io, .account = account, .request = request};
  struct acme_answer answer = {.body = BUF_INIT((size_t)1 << 20)};
  int rc = open_account(&s, &answer, err);
  if (rc == 0)
    rc = certify(&s, &answer, ret, err);
  ret->retry_after_s = s.retry_after_s;
  buf_free(&answer.body);
  return rc;
}
