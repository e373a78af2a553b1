#include "orca-proxy/tls/certificate.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "common/tls/cert.h"
#include "proto/node.pb-c.h"

#define FILE_NAME "api.pem"
#define ASK_TIMEOUT (20 * NS_PER_SEC)
#define AGAIN_FIRST (2 * NS_PER_SEC)
#define AGAIN_MOST (60 * NS_PER_SEC)
#define ADDRESSES_MAX 16

struct certificate {
  struct loop *loop;
  struct state *state;
  void (*changed)(void *arg);
  void *arg;
  struct tls_server *server;
  struct buf chain;
  int64_t renew_at_s, not_after_s;
  char ca[TLS_SHA256_LEN + 1], wanted_ca[TLS_SHA256_LEN + 1]; /* that has signed it; the cluster's, "": not known */
  char wanted[ADDRESSES_MAX][64];
  size_t wanted_count;
  struct bus_conn *conn;
  struct bus_call *call;
  struct buf key; /* of the request in flight */
  struct loop_timer timer;
  int64_t again; /* delay after the next failure */
  char fault[200];
};

int64_t certificate_renew_at(int64_t not_before_s, int64_t not_after_s) {
  return not_after_s > not_before_s ? not_before_s + (not_after_s - not_before_s) / 3 * 2 : not_before_s;
}

struct tls_server *certificate_server(const struct certificate *c) {
  return c->server;
}

int64_t certificate_ends_s(const struct certificate *c) {
  return c->server ? c->not_after_s : 0;
}

const char *certificate_fault(const struct certificate *c) {
  return c->fault;
}

static int64_t now_s(const struct certificate *c) {
  return loop_wall(c->loop) / NS_PER_SEC;
}

bool certificate_covers(const struct certificate *c, const char *address) {
  return c->server && tls_certificate_covers((const char *)c->chain.data, c->chain.len, address);
}

static bool is_of_another_ca(const struct certificate *c) {
  return *c->wanted_ca && strcmp(c->ca, c->wanted_ca) != 0;
}

static void set_fault(struct certificate *c, const char *fault) {
  if (strcmp(c->fault, fault) == 0)
    return;
  snprintf(c->fault, sizeof c->fault, "%.199s", fault);
  if (*fault)
    log_warn("no certificate for the API", "error", fault);
  c->changed(c->arg);
}

static void wake_at(struct certificate *c, int64_t in_ns) {
  loop_timer_in(c->loop, &c->timer, in_ns);
}

/* ---- using a certificate ---- */

/* Replaces the certificate. pem: chain and key. On failure the old one stays. */
static int use_pem(struct certificate *c, const char *chain, size_t chain_len, const char *key, size_t key_len, struct err *err) {
  struct tls_certificate info;
  if (tls_certificate_read(chain, chain_len, &info, err) < 0)
    return -1;
  if (info.not_after_s <= now_s(c))
    return err_set(err, ERR_INVALID, "the certificate has expired");
  struct tls_server *server = tls_server_new(chain, chain_len, key, key_len, err);
  struct buf copy = BUF_INIT(TLS_PEM_MAX);
  if (!server || buf_add(&copy, chain, chain_len) < 0) {
    tls_server_free(server);
    buf_free(&copy);
    return server ? err_set(err, ERR_MEMORY, "out of memory for a certificate") : -1;
  }
  tls_server_free(c->server);
  buf_free(&c->chain);
  c->server = server;
  c->chain = copy;
  const char *second = strstr(buf_str(&copy), "-----END CERTIFICATE-----\n");
  struct tls_certificate ca;
  second = second ? strchr(second, '\n') : "";
  snprintf(c->ca, sizeof c->ca, "%s", tls_certificate_read(second, strlen(second), &ca, NULL) == 0 ? ca.sha256 : "");
  c->not_after_s = info.not_after_s;
  c->renew_at_s = certificate_renew_at(info.not_before_s, info.not_after_s);
  return 0;
}

static void load(struct certificate *c) {
  struct err err;
  struct buf text = BUF_INIT(2 * TLS_PEM_MAX);
  if (state_read(c->state, FILE_NAME, &text, &err) == 0) {
    /* Stores key and chain in one PEM file: each parser skips the other's blocks. */
    const char *from = strstr(buf_str(&text), "-----BEGIN CERTIFICATE-----");
    if (!from || use_pem(c, from, strlen(from), buf_str(&text), text.len, &err) < 0)
      log_warn("failed to load the cached API certificate", "error", from ? err.msg : "the file contains no certificate");
  } else if (err.code != ERR_NOT_FOUND) {
    log_warn("failed to load the cached API certificate", "error", err.msg);
  }
  tls_wipe(&text);
}

static void save(struct certificate *c) {
  struct err err;
  struct buf text = BUF_INIT(2 * TLS_PEM_MAX);
  buf_add(&text, c->key.data, c->key.len);
  buf_add(&text, c->chain.data, c->chain.len);
  if (buf_failed(&text))
    err_set(&err, ERR_MEMORY, "out of memory");
  if (buf_failed(&text) || state_write(c->state, FILE_NAME, &text, 0400, &err) < 0)
    log_warn("failed to cache the API certificate", "error", err.msg); /* not saved: the next process requests a new one */
  tls_wipe(&text);
}

/* ---- requesting a certificate ---- */

static void check_renewal(struct certificate *c);

/* Set the retry time before calling `changed`: the callback may call certificate_want(), which must not send a request immediately. */
static void failed(struct certificate *c, const struct err *why) {
  wake_at(c, c->again);
  c->again = c->again * 2 < AGAIN_MOST ? c->again * 2 : AGAIN_MOST;
  if (!c->server || now_s(c) >= c->not_after_s || c->renew_at_s <= now_s(c) || is_of_another_ca(c))
    set_fault(c, why->msg);
}

static void on_failed(void *arg, const struct err *why) {
  struct certificate *c = arg;
  c->call = NULL;
  tls_wipe(&c->key);
  failed(c, why);
}

static void on_signed(void *arg, const uint8_t *body, size_t len) {
  struct certificate *c = arg;
  struct err err;
  c->call = NULL;
  Node__Reply *reply = (Node__Reply *)pb_unpack(&node__reply__descriptor, body, len, &err);
  int rc = reply ? 0 : -1;
  if (reply && (reply->body_case != NODE__REPLY__BODY_CERTIFICATE || !reply->certificate->has_chain_pem))
    rc = err_set(&err, ERR_INVALID, "the response contains no certificate");
  if (rc == 0)
    rc = use_pem(c, (const char *)reply->certificate->chain_pem.data, reply->certificate->chain_pem.len, (const char *)c->key.data, c->key.len, &err);
  if (rc == 0)
    save(c);
  if (rc == 0 && is_of_another_ca(c)) { /* the master, or this proxy, has not heard of the newest one yet */
    rc = err_set(&err, ERR_CONFLICT, "the certificate from the API server is not signed by the cluster CA");
    wake_at(c, c->again);
    c->changed(c->arg); /* the context that it has borrowed is gone */
  }
  tls_wipe(&c->key);
  if (reply)
    node__reply__free_unpacked(reply, NULL);
  if (rc < 0) {
    failed(c, &err);
    return;
  }
  log_info("received an API certificate", "days", log_u64((uint64_t)(c->not_after_s - now_s(c)) / 86400));
  const char *missing = NULL;
  for (size_t i = 0; i < c->wanted_count && !missing; i++)
    if (!certificate_covers(c, c->wanted[i]))
      missing = c->wanted[i];
  c->again = AGAIN_FIRST;
  if (missing) {
    snprintf(c->fault, sizeof c->fault, "the API server did not sign a certificate for %.63s: it is another node's address", missing);
    log_warn("the API certificate does not match the request", "error", c->fault);
    wake_at(c, AGAIN_MOST);
  } else {
    c->fault[0] = 0;
    check_renewal(c);
  }
  c->changed(c->arg);
}

static void request_certificate(struct certificate *c) {
  static const struct bus_call_ops ops = {.done = on_signed, .failed = on_failed};
  struct err err;
  struct buf request = BUF_INIT(TLS_REQUEST_MAX);
  c->key = BUF_INIT(TLS_PEM_MAX);
  if (tls_key_and_request(NULL, 0, &c->key, &request, &err) < 0) {
    tls_wipe(&c->key);
    failed(c, &err);
  } else {
    Node__SignCertificate sign = NODE__SIGN_CERTIFICATE__INIT;
    Node__Call call = NODE__CALL__INIT;
    sign.has_request_der = 1;
    sign.request_der = (ProtobufCBinaryData){.data = request.data, .len = request.len};
    call.body_case = NODE__CALL__BODY_SIGN_CERTIFICATE;
    call.sign_certificate = &sign;
    c->call = bus_call(c->conn, &call.base, ASK_TIMEOUT, &ops, c);
  }
  buf_free(&request);
}

static bool is_needed(const struct certificate *c) {
  if (c->wanted_count && (!c->server || now_s(c) >= c->renew_at_s || is_of_another_ca(c)))
    return true;
  for (size_t i = 0; i < c->wanted_count; i++)
    if (!certificate_covers(c, c->wanted[i]))
      return true;
  return false;
}

static void check_renewal(struct certificate *c) {
  if (c->call || !c->wanted_count)
    return;
  if (!is_needed(c)) {
    int64_t left = c->renew_at_s - now_s(c); /* the wall clock may be set: check at least once a day */
    wake_at(c, (left < 86400 ? left : 86400) * NS_PER_SEC + NS_PER_SEC);
  } else if (c->conn && bus_conn_is_up(c->conn)) {
    request_certificate(c);
  }
}

static void on_timer(void *arg) {
  check_renewal(arg);
}

int certificate_want(struct certificate *c, const char *const *addresses, size_t count, struct err *err) {
  size_t n = 0;
  for (size_t i = 0; i < count; i++) {
    if (n == ADDRESSES_MAX || strlen(addresses[i]) >= sizeof c->wanted[0])
      return err_set(err, ERR_TOO_LARGE, "the API has more than %u addresses", ADDRESSES_MAX);
    snprintf(c->wanted[n++], sizeof c->wanted[0], "%s", addresses[i]);
  }
  c->wanted_count = n;
  if (!n)
    c->fault[0] = 0;
  if (!loop_timer_is_set(&c->timer) || (c->server && !*c->fault && !is_of_another_ca(c)))
    check_renewal(c);
  return 0;
}

void certificate_follow_ca(struct certificate *c, const char *sha256) {
  if (strlen(sha256) != TLS_SHA256_LEN || strcmp(c->wanted_ca, sha256) == 0)
    return;
  memcpy(c->wanted_ca, sha256, sizeof c->wanted_ca);
  check_renewal(c);
}

void certificate_connected(struct certificate *c, struct bus_conn *conn) {
  c->conn = conn;
  c->again = AGAIN_FIRST;
  check_renewal(c);
}

struct certificate *certificate_new(struct loop *loop, struct state *state, void (*changed)(void *arg), void *arg, struct err *err) {
  struct certificate *c = calloc(1, sizeof *c);
  if (!c) {
    err_set(err, ERR_MEMORY, "out of memory");
    return NULL;
  }
  *c = (struct certificate){.loop = loop, .state = state, .changed = changed, .arg = arg, .again = AGAIN_FIRST};
  c->timer = (struct loop_timer){.cb = on_timer, .arg = c};
  load(c);
  return c;
}

void certificate_free(struct certificate *c) {
  if (!c)
    return;
  loop_timer_cancel(c->loop, &c->timer);
  tls_server_free(c->server);
  buf_free(&c->chain);
  tls_wipe(&c->key);
  free(c);
}
