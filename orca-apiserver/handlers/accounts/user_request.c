#include "orca-apiserver/handlers/accounts/user_request.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/rest/routes.h"

#define TASKS_AT_ONCE 2 /* each hash needs 64 MiB */
#define WAITING_MAX 48
#define ANONYMOUS_WAITING_MAX 24
#define TASKS_PER_CLIENT 4
#define TASK_TIMEOUT (20 * NS_PER_SEC)

static struct child_queue queue = {.at_once = TASKS_AT_ONCE};

const struct keyring_key *user_request_key(const struct api *api, struct err *err) {
  return keyring_current(&api->keyring, secrets_current_key(&api->cache, NULL), err);
}

int user_request_store_totp_key(struct user_request *u, const char *name, const struct buf *key, struct storec_txn *txn, struct err *err) {
  struct keyring *ring = &u->request->api->keyring;
  ring->sealing += !u->sealing;
  u->sealing = true;
  return secrets_put_internal(u->cache, ring, SECRETS_OF_USERS, name, key, u->now_ms, txn, err);
}

static bool is_login(const struct user_request *u) {
  return u->request->route->permission == API_PERM_LOGIN;
}

static void user_request_free(void *arg) {
  struct user_request *u = arg;
  struct api *api = u->request->api;
  api->keyring.sealing -= u->sealing;
  if (!json_is_false(u->checked))
    login_limit_refund(&api->throttle, &u->attempt);

  json_decref(u->body);
  json_decref(u->response);
  json_decref(u->task);
  json_decref(u->checked);
  api_request_unref(u->request);
  crypto_wipe(u, sizeof *u);
  free(u);
}

/* ---- the transaction ---- */

/* The session is signed before the commit. Otherwise, it could escape a revocation that follows the commit immediately. */
static int create_session(struct user_request *u, Model__Token *user, struct err *err) {
  struct api_principal who = {0};
  if (!api_auth_principal(user, u->now_ms, &who))
    return err_set(err, ERR_DENIED, "user %s has no valid role: ask an admin to assign one", user->name);
  if (session_make(u->cache, &u->request->api->keyring, &who, user_record_login(user, u->now_ms), u->session, err) < 0)
    return -1;

  if (!is_login(u))
    return 0;

  char device[USER_DEVICE_TOKEN_LEN + 1];
  user_device_token(user, device);
  json_object_set_new(u->response, "name", json_string(user->name));
  json_object_set_new(u->response, "device", json_string(device));
  u->request->who = who; /* for the audit log */
  return 0;
}

/* An accepted invitation also changes the number of recovery codes. */
static bool is_routine_login(const struct user_request *u, const Model__Token *before, const Model__Token *after) {
  return is_login(u) && before->user->totp == after->user->totp && before->user->n_recovery_codes == after->user->n_recovery_codes;
}

static int build(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct user_request *u = w->ctx;
  if (w->parts_committed) { /* only USER_FAILURE_COUNTED has a second part */
    *err = u->failure;
    return -1;
  }

  u->now_ms = api_now_ms(w->api);
  u->session[0] = 0;
  json_decref(u->response);
  u->response = allocated(json_pack("{s:s}", "status", "ok"));
  if (is_login(u))
    u->request->who = (struct api_principal){0};

  const Model__Token *stored = u->ops->find(u, err);
  if (!stored)
    return -1;

  api_audit_target(u->request, api_token_only_project(stored), "user %s", stored->name);
  AUTO_PB Model__Token *user = (Model__Token *)(void *)pb_clone(&stored->base);
  int outcome = u->ops->apply(u, user, txn, err);
  if (outcome < 0)
    return -1;
  if (outcome == USER_UNCHANGED)
    return 1;
  if (outcome == USER_LOGGED_IN && create_session(u, user, err) < 0)
    return -1;

  if (!is_routine_login(u, stored, user))
    writer_serialize_user_change(&w->api->writer, txn);
  api_token_replace(u->cache, user, txn);
  if (outcome != USER_FAILURE_COUNTED)
    return 0;

  u->failure = *err;
  return 2;
}

static void respond(struct api_write *w) {
  struct user_request *u = w->ctx;
  if (*u->session)
    page_session_set_cookie(u->request, u->session, SESSION_MS / 1000);

  char *text = allocated(json_dumps(u->response, JSON_COMPACT));
  buf_printf(&u->request->out, "%s\n", text);
  secrets_text_free(text);
  api_reply_text(u->request, 200, "application/json");
}

/* ---- orca-credential ---- */

static void on_task_done(void *arg, const struct child_result *result) {
  struct user_request *u = arg;
  if (result->status == 0)
    u->checked = json_loadb(result->output, result->len, JSON_DECODE_ANY, NULL);

  if (!json_is_object(u->checked) && !json_is_false(u->checked)) {
    api_fail_with(u->request, ERR_UNAVAILABLE, "could not check the credentials: try again, or see `journalctl -t orca-credential` on the master");
    user_request_free(u);
    return;
  }
  api_write_start(u->request, build, respond, u, user_request_free);
}

/* Anonymous clients are identified by their address, and all others by their account. */
static bool is_same_client(const struct user_request *a, const struct user_request *b) {
  if (strcmp(a->account, b->account) != 0 || a->request->route != b->request->route)
    return false;
  return *a->account || memcmp(a->request->from.key, b->request->from.key, sizeof a->request->from.key) == 0;
}

static int reject_busy(struct err *err) {
  return err_set(err, ERR_BUSY, "too many logins are in progress: try again in a moment");
}

static int start_task(struct user_request *u, struct err *err) {
  unsigned own_tasks = 0;
  for (const struct child *task = queue.first; task; task = task->next)
    own_tasks += is_same_client(task->arg, u);
  if (own_tasks >= TASKS_PER_CLIENT)
    return reject_busy(err);

  char *input = allocated(json_dumps(u->task, JSON_COMPACT));
  const struct subprocess_options options = {.helper = "orca-credential", .input = input, .output_max = (size_t)16 << 10};
  unsigned waiting_max = *u->account ? WAITING_MAX : ANONYMOUS_WAITING_MAX;

  int rc = child_enqueue(&queue, waiting_max, &u->child, u->request->api->loop, &options, TASK_TIMEOUT, on_task_done, u, err);
  secrets_text_free(input);
  return rc < 0 && err->code == ERR_BUSY ? reject_busy(err) : rc;
}

static int prepare(struct user_request *u, struct err *err) {
  struct api_request *r = u->request;
  if (!is_login(u) && !u->ops->find(u, err))
    return -1;
  if (u->ops->fields && body_fields_check(u->body, u->ops->fields, err) < 0)
    return -1;

  /* Another site could log the browser in to an account of its choice. */
  if (is_login(u) && page_request_is_forged(r))
    return err_set(err, ERR_DENIED, "cross-site logins are not allowed: send the request from the web UI, or add the Orca-Page header");
  if (page_origin(r, u->origin, err) < 0)
    return -1;
  if (u->ops->prepare && u->ops->prepare(u, err) < 0)
    return -1;

  return u->task ? start_task(u, err) : 0;
}

void user_request_start(struct api_request *r, const struct user_request_ops *ops) {
  struct user_request *u = xmalloc(sizeof *u);
  *u = (struct user_request){
      .ops = ops, .request = api_request_ref(r), .cache = &r->api->cache, .body = json_incref(r->json), .now_ms = api_now_ms(r->api)};
  api_text_copy(u->account, sizeof u->account, r->who.name);

  struct err err;
  if (prepare(u, &err) < 0) {
    api_fail(r, &err);
    user_request_free(u);
  } else if (!u->task) {
    api_write_start(r, build, respond, u, user_request_free);
  }
}
