#include "orca-agent/gateway/queries.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/log.h"
#include "orca-agent/docker/image_copies.h"

#define TIMEOUT (30 * NS_PER_SEC)
#define LOGIN_TIMEOUT (5 * NS_PER_SEC) /* the pull waits for it */

#define CALL(kind, body) (&(Node__Call){PROTOBUF_C_MESSAGE_INIT(&node__call__descriptor), .body_case = NODE__CALL__BODY_##kind, body})

struct query {
  Node__Reply__BodyCase expected;
  void (*deliver)(const struct query *q, Node__Reply *reply, const struct err *err); /* gets either reply or err */
  void *arg;
  union {
    gateway_file_fn *file;
    gateway_secrets_fn *secrets;
    agent_login_fn *login;
    cleaner_needed_fn *needed;
  };
  gateway_login_fn *pull_login; /* instead of `login` */
};

static void on_done(void *arg, const uint8_t *body, size_t len) {
  struct query *q = arg;
  struct err err;
  Node__Reply *reply = (Node__Reply *)pb_unpack(&node__reply__descriptor, body, len, &err);
  bool fits = reply && reply->body_case == q->expected && (q->expected != NODE__REPLY__BODY_FILE || reply->file->has_content);
  if (reply && !fits)
    err_set(&err, ERR_INVALID, "the master's response is missing the requested data");
  q->deliver(q, fits ? reply : NULL, fits ? NULL : &err);
  pb_free(reply);
  free(q);
}

static void on_failed(void *arg, const struct err *why) {
  struct query *q = arg;
  q->deliver(q, NULL, why);
  free(q);
}

static void ask(const struct gateway *g, const Node__Call *call, int64_t timeout, struct query q) {
  static const struct bus_call_ops ops = {.done = on_done, .failed = on_failed};
  bus_call(gateway_for_call(g), &call->base, timeout, &ops, xmemdup(&q, sizeof q));
}

static void deliver_file(const struct query *q, Node__Reply *reply, const struct err *err) {
  static const uint8_t empty[1];
  if (reply)
    q->file(q->arg, reply->file->content.len ? reply->file->content.data : empty, reply->file->content.len, NULL);
  else
    q->file(q->arg, NULL, 0, err);
}

void gateway_get_file(struct gateway *g, const char *sha256, gateway_file_fn *done, void *arg) {
  Node__GetFile get = NODE__GET_FILE__INIT;
  get.sha256 = PB_BORROW(sha256);
  ask(g, CALL(GET_FILE, .get_file = &get), TIMEOUT, (struct query){NODE__REPLY__BODY_FILE, deliver_file, arg, .file = done});
}

static void deliver_secrets(const struct query *q, Node__Reply *reply, const struct err *err) {
  if (reply)
    reply->body_case = NODE__REPLY__BODY__NOT_SET; /* the callback owns the values now */
  q->secrets(q->arg, reply ? reply->secrets : NULL, err);
}

void gateway_get_secrets(struct gateway *g, const char *instance, uint64_t revision, gateway_secrets_fn *done, void *arg) {
  Node__GetSecrets get = NODE__GET_SECRETS__INIT;
  get.instance = PB_BORROW(instance);
  PB_SET(&get, revision, revision);
  ask(g, CALL(GET_SECRETS, .get_secrets = &get), TIMEOUT, (struct query){NODE__REPLY__BODY_SECRETS, deliver_secrets, arg, .secrets = done});
}

static void deliver_login(const struct query *q, Node__Reply *reply, const struct err *err) {
  const Node__RegistryLogin *login = reply ? reply->registry_login : NULL;
  bool is_there = login && (*PB_STR(login->username) || *PB_STR(login->password));
  if (err)
    log_debug("no login from a master", "error", err->msg); /* one of an earlier version has none */
  if (q->pull_login)
    q->pull_login(q->arg, is_there ? login : NULL);
  else
    q->login(q->arg, is_there ? PB_STR(login->username) : NULL, is_there ? PB_STR(login->password) : NULL);
  if (is_there && login->password)
    crypto_wipe(login->password, strlen(login->password));
}

static void get_login(const struct gateway *g, const char *image, const char *url, struct query query) {
  Node__GetRegistryLogin get = NODE__GET_REGISTRY_LOGIN__INIT;
  get.image = PB_BORROW(image);
  get.log_target = PB_BORROW(url);
  ask(g, CALL(GET_REGISTRY_LOGIN, .get_registry_login = &get), LOGIN_TIMEOUT, query);
}

void gateway_get_login(struct gateway *g, const char *image, gateway_login_fn *done, void *arg) {
  get_login(g, image, NULL, (struct query){NODE__REPLY__BODY_REGISTRY_LOGIN, deliver_login, arg, .pull_login = done});
}

void gateway_get_target_login(struct gateway *g, const char *url, agent_login_fn *done, void *arg) {
  get_login(g, NULL, url, (struct query){NODE__REPLY__BODY_REGISTRY_LOGIN, deliver_login, arg, .login = done});
}

static void deliver_needed(const struct query *q, Node__Reply *reply, const struct err *why) {
  struct err err = {0};
  if (why)
    err_set(&err, why->code, "failed to get the list of required images from a master: %.300s", why->msg);
  q->needed(q->arg, reply ? reply->needed : NULL, &err);
}

void gateway_find_needed(struct gateway *g, const char *directory, Node__FindNeeded *what, cleaner_needed_fn *done, void *arg) {
  image_copies_name(directory, what);
  ask(g, CALL(FIND_NEEDED, .find_needed = what), TIMEOUT, (struct query){NODE__REPLY__BODY_NEEDED, deliver_needed, arg, .needed = done});
}
