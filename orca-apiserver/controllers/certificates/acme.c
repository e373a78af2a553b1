/* Orders and renews certificates for the domains of services, one at a time: site_certs.h determines the next domain, the program orca-acme carries
 * out the order, and the result is written to the store. If an order fails, the existing certificate stays and the order is repeated later. Threads:
 * the loop's. */
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/log.h"
#include "common/subprocess.h"
#include "common/text_elide.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/access/site_certs.h"
#include "orca-apiserver/controllers/certificates/acme_lock.h"
#include "orca-apiserver/controllers/certificates/acme_request.h"
#include "orca-apiserver/controllers/table.h"

#define PROGRAM "orca-acme"
#define LINE_MAX_BYTES ((size_t)1 << 20)
#define ORDER_LIMIT (600 * NS_PER_SEC)
#define PROXIES_LIMIT (10 * NS_PER_SEC) /* time for the proxies to load a challenge */
#define BINDING_LINE_MAX ((size_t)4000) /* less than orca-acme reads as one line */
#define START_LIMIT_MS 10000            /* time for the proxies to connect to a new apiserver */
#define RETRY_AFTER_MAX_S 86400
#define LOCK_AGAIN (5 * NS_PER_SEC)
#define PROXIES_AGAIN (20 * NS_PER_MS)
#define SOON (100 * NS_PER_MS)
#define STORE_AGAIN NS_PER_SEC

struct acme {
  struct controller controller;
  const struct controller_context *ctx;
  struct loop_timer limit;   /* time limit of the current order */
  struct loop_timer proxies; /* checks whether the proxies serve the challenge */
  struct loop_io io;
  enum site_task task;
  bool running; /* there is a current task */
  struct subprocess process;
  int in; /* its stdin */
  int64_t proxies_until;
  char name[SITE_NAME_MAX];
  char *directory; /* of the current order: the settings may change meanwhile */
  struct buf lines;
  json_t *checks;  /* of the order's preflight; NULL: there was none */
  uint64_t mod;    /* of the record that is being changed */
  char token[260]; /* of the open challenge; "": none */
  struct acme_lock *lock;
};

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  struct acme *a = arg;
  (void)key;
  (void)old;
  (void)now;
  bool matters = kind == API_CLUSTER || kind == API_SERVICES || kind == API_REVISIONS || kind == API_CERTIFICATES;
  if (matters && !a->running && !a->controller.storing)
    controller_run_within(&a->controller, SOON);
}

static void on_challenge_stored(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  (void)arg;
  (void)succeeded;
  (void)revision;
  if (err)
    log_warn("failed to store the ACME challenge", "error", err->msg); /* the order's time limit ends it */
}

/* Proxies get it with the next change of the cache. */
static void store_challenge(struct acme *a, const char *token, const char *key_authorization) {
  struct storec_txn *txn = storec_txn_new();
  bool by_alpn = site_cert_challenge(a->ctx->cache, a->name) == MODEL__ACME_CHALLENGE__ACME_TLS_ALPN_01;
  Model__AcmeOrder order = MODEL__ACME_ORDER__INIT;
  snprintf(a->token, sizeof a->token, "%s", token);
  order.token = a->token;
  order.key_authorization = PB_BORROW(key_authorization);
  order.alpn_name = by_alpn ? a->name : NULL;
  acme_lock_put(a->lock, txn, &order);
  a->ctx->store->commit(a->ctx->host, txn, on_challenge_stored, NULL);
}

/* ---- the end of an order ---- */

static void end_process(struct acme *a) {
  struct loop *loop = a->ctx->loop;
  loop_timer_cancel(loop, &a->limit);
  loop_timer_cancel(loop, &a->proxies);
  loop_io_remove(loop, &a->io);
  close(a->in);
  subprocess_finish(&a->process, NULL); /* it has sent its result, or is given up */
  a->running = false;
  buf_wipe(&a->lines);
  a->lines = BUF_INIT(LINE_MAX_BYTES);
  json_decref(a->checks);
  a->checks = NULL;
}

static void on_record_stored(void *arg, bool succeeded, const struct err *err) {
  const struct acme *a = arg;
  if (err || !succeeded)
    log_warn("failed to store a certificate", "name", a->name, "error", err ? err->msg : "another master stored one first");
}

/* Writes the record of the order's domain, with an event; kind NULL: without. Takes cert. */
static void store_record(struct acme *a, Model__Certificate *cert, const char *kind, const char *severity, char *message) {
  struct storec_txn *txn = storec_txn_new();
  Model__Event event = MODEL__EVENT__INIT;
  PB_SET(&event, ms, controller_now_ms(a->ctx));
  event.kind = PB_BORROW(kind);
  event.actor = PB_BORROW("apiserver");
  event.severity = PB_BORROW(severity);
  event.message = message;
  site_cert_write(txn, a->name, a->mod, a->task == SITE_REMOVE || a->task == SITE_FORGET ? NULL : cert);
  if (cert && cert->sealed_key.len)
    secrets_if_key_stays(a->ctx->cache, txn);
  if (a->token[0] && acme_lock_is_held(a->lock))
    acme_lock_put(a->lock, txn, NULL); /* the challenge has served its purpose */
  a->token[0] = 0;
  if (kind) {
    pb_make_utf8(message);
    writer_event(a->ctx->writer, txn, &event);
  }
  controller_commit(&a->controller, txn);
  pb_free(cert);
}

/* A copy of the domain's record, or a new one. */
static Model__Certificate *record_of(struct acme *a) {
  return api_copy_or_new(site_cert_get(a->ctx->cache, a->name, &a->mod), &model__certificate__descriptor);
}

static void store_renewal(struct acme *a, const json_t *renewal);

/* held_back: the preflight found something wrong, and nothing was ordered. */
static void store_failure(struct acme *a, const char *why, int64_t retry_after_ms, bool held_back) {
  if (a->task == SITE_ASK_RENEWAL) {
    log_warn("failed to get renewal information from the CA", "name", a->name, "error", why);
    store_renewal(a, NULL);
    return;
  }
  Model__Certificate *cert = record_of(a);
  if (a->checks)
    site_cert_set_checks(cert, a->checks);
  end_process(a);
  bool is_new = strcmp(PB_STR(cert->last_error), why) != 0;
  if (is_new || !held_back)
    log_warn("certificate order failed", "name", a->name, "error", why);
  api_set_text(&cert->last_error, why);
  int64_t now = controller_now_ms(a->ctx), wait = SITE_PREFLIGHT_AGAIN_MS;
  if (!held_back) {
    PB_SET(cert, failures, cert->failures + 1);
    wait = site_cert_backoff_ms(cert->failures);
  } else if (!cert->held_back_ms) {
    PB_SET(cert, held_back_ms, now);
  }
  PB_SET(cert, next_try_ms, now + (wait > retry_after_ms ? wait : retry_after_ms));
  char message[600];
  text_format_elided(message, sizeof message, "failed to obtain a certificate for %s: %s", a->name, why);
  store_record(a, cert, is_new || !held_back ? "certificate.failed" : NULL, "warn", message);
}

static void fail_order(struct acme *a, const char *why) {
  store_failure(a, why, 0, false);
}

static const struct keyring_key *current_key(struct acme *a, struct err *err) {
  return keyring_current(a->ctx->keyring, secrets_current_key(a->ctx->cache, NULL), err);
}

/* Where no random number is to be had, the window's start serves. */
static void set_renewal(struct acme *a, Model__Certificate *cert, const json_t *renewal) {
  uint32_t random = 0;
  struct err err;
  if (crypto_random(&random, sizeof random, &err) < 0)
    log_warn("failed to randomize the renewal time", "name", a->name, "error", err.msg);
  site_cert_set_renewal(cert, renewal, controller_now_ms(a->ctx), random);
}

static void store_renewal(struct acme *a, const json_t *renewal) {
  Model__Certificate *cert = record_of(a);
  end_process(a);
  set_renewal(a, cert, renewal);
  store_record(a, cert, NULL, NULL, NULL);
}

static int fill_certificate(struct acme *a, Model__Certificate *cert, const char *chain, const char *key_pem, struct err *err) {
  const struct keyring_key *key = current_key(a, err);
  if (!key || site_cert_set_chain(cert, chain, controller_now_ms(a->ctx), err) < 0 ||
      site_cert_seal(key, a->name, cert, key_pem, strlen(key_pem), err) < 0)
    return -1;
  api_set_text(&cert->directory, a->directory);
  api_set_text(&cert->last_error, NULL);
  PB_SET(cert, next_try_ms, 0);
  PB_SET(cert, failures, 0);
  PB_SET(cert, held_back_ms, 0);
  if (a->checks)
    site_cert_set_checks(cert, a->checks);
  return 0;
}

static void finish_order(struct acme *a, const char *chain, const char *key_pem, const json_t *renewal) {
  struct err err;
  Model__Certificate *cert = record_of(a);
  if (cert->own) { /* provided by a user during the order */
    end_process(a);
    store_record(a, cert, NULL, NULL, NULL);
    return;
  }
  if (fill_certificate(a, cert, chain, key_pem, &err) < 0) {
    pb_free(cert);
    fail_order(a, err.msg);
    return;
  }
  set_renewal(a, cert, renewal);
  end_process(a);
  log_info("certificate issued", "name", a->name);
  char message[300];
  snprintf(message, sizeof message, "certificate issued for %s", a->name);
  store_record(a, cert, "certificate.issued", "info", message);
}

/* ---- messages of orca-acme ---- */

static bool is_served(const struct acme *a) {
  const Model__Certificate *record = site_cert_get(a->ctx->cache, SITE_ORDER_RECORD, NULL);
  return record && record->order && strcmp(PB_STR(record->order->token), a->token) == 0 && a->ctx->nodes->sites_served(a->ctx->host);
}

static void on_proxies(void *arg) {
  struct acme *a = arg;
  if (!is_served(a)) {
    if (loop_now(a->ctx->loop) >= a->proxies_until)
      fail_order(a, "a connected proxy did not load the challenge within 10 s: see its log");
    else
      loop_timer_in(a->ctx->loop, &a->proxies, PROXIES_AGAIN);
  } else if (write(a->in, "ready\n", 6) != 6) {
    fail_order(a, "failed to write to orca-acme");
  }
}

static void on_account_stored(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  (void)arg;
  (void)revision;
  if (err || !succeeded)
    log_warn("failed to store the ACME account key: the next order will create another account");
}

static void store_account(struct acme *a, const char *key_pem) {
  struct err err;
  Model__Certificate account = MODEL__CERTIFICATE__INIT;
  const struct keyring_key *key = current_key(a, &err);
  if (!key || site_cert_seal(key, SITE_ACCOUNT, &account, key_pem, strlen(key_pem), &err) < 0) {
    log_warn("failed to store the ACME account key: the next order will create another account");
    return;
  }
  struct storec_txn *txn = storec_txn_new();
  site_cert_put(txn, SITE_ACCOUNT, &account);
  secrets_if_key_stays(a->ctx->cache, txn);
  free(account.key_id);
  free(account.sealed_key.data);
  a->ctx->store->commit(a->ctx->host, txn, on_account_stored, NULL);
}

/* Decrypts the secret of [acme] eab_hmac_key: only when an account is created. */
static void give_binding_key(struct acme *a) {
  struct err err;
  struct buf line = BUF_INIT(BINDING_LINE_MAX);
  int rc = acme_request_binding_key(a->ctx, &line, &err);
  if (rc == 0 && write(a->in, line.data, line.len) != (ssize_t)line.len)
    rc = err_set(&err, ERR_INTERNAL, "failed to send the key to %s", PROGRAM);
  buf_wipe(&line);
  if (rc < 0)
    fail_order(a, err.msg);
}

static void handle_message(struct acme *a, const json_t *line) {
  const json_t *challenge = json_object_get(line, "challenge");
  if (json_is_object(challenge)) {
    store_challenge(a, json_text(challenge, "token"), json_text(challenge, "key_authorization"));
    a->proxies_until = loop_now(a->ctx->loop) + PROXIES_LIMIT;
    on_proxies(a);
  } else if (json_is_array(json_object_get(line, "checks"))) {
    json_decref(a->checks);
    a->checks = json_incref(json_object_get(line, "checks"));
  } else if (*json_text(line, "account_key")) {
    store_account(a, json_text(line, "account_key"));
  } else if (*json_text(line, "chain")) {
    finish_order(a, json_text(line, "chain"), json_text(line, "key"), json_object_get(line, "renewal"));
  } else if (json_is_object(json_object_get(line, "renewal"))) {
    store_renewal(a, json_object_get(line, "renewal"));
  } else if (json_is_true(json_object_get(line, "binding"))) {
    give_binding_key(a);
  } else {
    json_int_t wait_s = json_integer_value(json_object_get(line, "retry_after"));
    store_failure(a, *json_text(line, "error") ? json_text(line, "error") : "orca-acme wrote an invalid message",
                  (wait_s < 0                   ? 0
                   : wait_s < RETRY_AFTER_MAX_S ? wait_s
                                                : RETRY_AFTER_MAX_S) *
                      1000,
                  json_is_true(json_object_get(line, "preflight")));
  }
}

static void on_output(void *arg, uint32_t events) {
  struct acme *a = arg;
  char piece[4096];
  (void)events;
  ssize_t n = read(a->process.output, piece, sizeof piece);
  if (n < 0 && (errno == EAGAIN || errno == EINTR))
    return;
  if (n <= 0 || buf_add(&a->lines, piece, (size_t)n) < 0) {
    fail_order(a, "orca-acme exited without a result");
    return;
  }
  crypto_wipe(piece, sizeof piece);
  for (const uint8_t *end; a->running && (end = memchr(a->lines.data, '\n', a->lines.len));) {
    size_t len = (size_t)(end - a->lines.data);
    json_t *line = json_loadb((const char *)a->lines.data, len, 0, NULL);
    buf_consume(&a->lines, len + 1);
    handle_message(a, line);
    json_decref(line);
  }
}

static void on_limit(void *arg) {
  fail_order(arg, "the order did not finish within 10 minutes");
}

/* ---- start of an order ---- */

static int spawn(struct acme *a, struct err *err) {
  int in[2];
  if (pipe2(in, O_CLOEXEC) < 0)
    return err_errno(err, errno, "create a pipe to %s", PROGRAM);
  if (fcntl(in[1], F_SETFL, O_NONBLOCK) < 0) { /* a program that does not read must not hold up the loop */
    err_errno(err, errno, "create a pipe to %s", PROGRAM);
    close(in[0]);
    close(in[1]);
    return -1;
  }
  int hook = acme_request_open_hook(a->ctx);
  const struct subprocess_options options = {
      .helper = PROGRAM, .input_fd = in[0], .files = {hook < 0 ? 0 : hook}, .pipe = true, .errors_logged = true, .no_environment = true};
  a->running = subprocess_start(&a->process, &options, err) == 0;
  a->in = in[1];
  close(in[0]);
  if (hook >= 0)
    close(hook);
  if (!a->running)
    close(a->in);
  return a->running ? 0 : -1;
}

static int send_request(struct acme *a, struct err *err) {
  struct buf line = BUF_INIT(LINE_MAX_BYTES);
  int rc = acme_request(a->ctx, a->task, a->name, &line, err);
  if (rc == 0 && write(a->in, line.data, line.len) != (ssize_t)line.len) /* less than a pipe holds */
    rc = err_set(err, ERR_INTERNAL, "failed to send the order to %s", PROGRAM);
  buf_wipe(&line);
  return rc;
}

static void start_order(struct acme *a) {
  struct err err;
  if (spawn(a, &err) < 0) {
    log_error("cannot order certificates", "error", err.msg);
    controller_run_in(&a->controller, 60 * NS_PER_SEC);
    return;
  }
  if (a->task == SITE_ORDER)
    log_info("ordering a certificate", "name", a->name);
  api_set_text(&a->directory, site_certs_directory(a->ctx->cache));
  loop_timer_in(a->ctx->loop, &a->limit, ORDER_LIMIT);
  if (loop_io_add(a->ctx->loop, &a->io, a->process.output, EPOLLIN, &err) < 0 || send_request(a, &err) < 0)
    fail_order(a, err.msg);
}

/* Changes that need no authority. */
static void change_state(struct acme *a) {
  Model__Certificate *cert = record_of(a);
  const char *kind = NULL;
  char message[300];
  int64_t now = controller_now_ms(a->ctx);
  if (a->task == SITE_MARK_UNUSED || a->task == SITE_MARK_USED)
    PB_SET(cert, unused_ms, a->task == SITE_MARK_UNUSED ? now : 0);
  if (a->task == SITE_NOTE_ISSUER)
    api_set_text(&cert->directory, site_cert_likely_directory(a->ctx->cache, cert));
  if (a->task == SITE_REPORT_EXPIRY) {
    PB_SET(cert, expiry_reported, 1);
    kind = "certificate.expiring";
    snprintf(message, sizeof message, "the certificate for %s expires in %d days%s", a->name, (int)((cert->not_after_ms - now) / (24 * 3600 * 1000)),
             cert->own ? ": provide a new one" : "");
  }
  if (a->task == SITE_REMOVE) {
    kind = "certificate.removed";
    snprintf(message, sizeof message, "%s: no service has used this domain for 30 days", a->name);
  }
  store_record(a, cert, kind, "warn", message);
}

static void on_order_timer(void *arg) {
  struct acme *a = arg;
  int64_t now = controller_now_ms(a->ctx), at;
  if (a->running || a->controller.storing)
    return;
  if (!a->ctx->store->is_connected(a->ctx->host) || !a->ctx->nodes->can_connect(a->ctx->host)) {
    controller_run_in(&a->controller, STORE_AGAIN);
    return;
  }
  if (!a->ctx->nodes->has_proxies(a->ctx->host) && now < a->ctx->started_ms + START_LIMIT_MS) {
    controller_run_in(&a->controller, SOON);
    return;
  }
  a->task = site_certs_next(a->ctx->cache, now, a->name, &at);
  if (a->task == SITE_NOTHING || at > now) {
    acme_lock_release(a->lock);
    if (a->task != SITE_NOTHING)
      controller_run_in(&a->controller, (at - now < 24 * 3600 * 1000 ? at - now : 24 * 3600 * 1000) * NS_PER_MS);
  } else if (!acme_lock_take(a->lock)) {
    controller_run_in(&a->controller, LOCK_AGAIN); /* on_lock() or on_changed() is earlier */
  } else if (a->task == SITE_ORDER || a->task == SITE_ASK_RENEWAL) {
    start_order(a);
  } else {
    change_state(a);
  }
}

static void on_lock(void *arg) {
  struct acme *a = arg;
  if (a->running && !acme_lock_is_held(a->lock)) {
    log_warn("abandoned a certificate order: another API server may retry it", "name", a->name);
    end_process(a);
    a->token[0] = 0;
  }
  if (!a->running && !a->controller.storing)
    controller_run_in(&a->controller, acme_lock_is_held(a->lock) ? 0 : STORE_AGAIN);
}

static int check(struct err *err) {
  char program[PATH_MAX];
  return subprocess_beside(PROGRAM, program, err);
}

static void stop(void *arg) {
  struct acme *a = arg;
  if (a->running)
    end_process(a);
  acme_lock_free(a->lock);
  free(a->directory);
}

static void start(void *arg) {
  struct acme *a = arg;
  a->ctx = a->controller.ctx;
  a->lock = acme_lock_new(a->ctx, on_lock, a);
  a->lines = BUF_INIT(LINE_MAX_BYTES);
  a->limit = (struct loop_timer){.cb = on_limit, .arg = a};
  a->proxies = (struct loop_timer){.cb = on_proxies, .arg = a};
  a->io = (struct loop_io){.cb = on_output, .arg = a, .fd = -1};
  controller_run_in(&a->controller, STORE_AGAIN);
}

const struct controller_ops certificates_controller = {
    .size = sizeof(struct acme),
    .start = start,
    .check = check,
    .run = on_order_timer,
    .stored = on_record_stored,
    .stop = stop,
    .changed = on_changed,
    .after_commit = SOON,
    .after_error = STORE_AGAIN,
};
