#include "orca-apiserver/alerts/notifier.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "common/subprocess.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "orca-apiserver/access/secrets.h"

#define PROGRAM "orca-notify"
#define LIMIT (120 * NS_PER_SEC) /* for all targets */
#define OUTPUT_MAX 4096u

static const Model__AlertTargets *targets(const struct api *api) {
  const Model__ClusterSpec *cluster = api_cache_cluster(&api->cache, NULL);
  return cluster ? cluster->alerts : NULL;
}

bool notifier_has_targets(const struct api *api) {
  const Model__AlertTargets *t = targets(api);
  return t && (t->n_webhook || *PB_STR(t->email));
}

/* ---- the message ---- */

static json_t *resolved(const struct api *api, const char *text, struct err *err) {
  char *plain = secrets_fill_in(&api->cache, &api->keyring, PB_STR(text), err);
  json_t *json = plain ? json_string(plain) : NULL;
  if (plain)
    crypto_wipe(plain, strlen(plain));
  free(plain);
  return json;
}

static json_t *webhooks(const struct api *api, const Model__AlertTargets *t, struct err *err) {
  json_t *list = json_array();
  for (size_t i = 0; list && i < t->n_webhook; i++) {
    json_t *one = resolved(api, t->webhook[i], err);
    if (!one || json_array_append_new(list, one) < 0) {
      json_decref(list);
      return NULL;
    }
  }
  return list;
}

static char *message(const struct api *api, const Model__Alert *alert, enum notifier_state state, struct err *err) {
  static const char *const states[] = {[NOTIFY_BEGUN] = "begun", [NOTIFY_ENDED] = "ended", [NOTIFY_TEST] = "test"};
  const Model__AlertTargets *t = targets(api);
  const Model__ClusterSpec *cluster = api_cache_cluster(&api->cache, NULL);
  char since[32];
  api_time_text(alert->since_ms, since);
  err_set(err, ERR_MEMORY, "no memory for a message");
  json_t *addresses = webhooks(api, t, err), *password = addresses ? resolved(api, t->smtp_password, err) : NULL;
  json_t *request = password
                        ? json_pack("{s:{s:s, s:s, s:s, s:s, s:s, s:s*}, s:O, s:s, s:s, s:s, s:s, s:O}", "alert", "id", PB_STR(alert->id), "cluster",
                                    PB_STR(cluster->name), "text", PB_STR(alert->text), "state", states[state], "since", since, "diagnosis",
                                    *PB_STR(alert->diagnosis) ? alert->diagnosis : NULL, "webhooks", addresses, "email", PB_STR(t->email), "from",
                                    PB_STR(t->from), "smtp", PB_STR(t->smtp), "smtp_user", PB_STR(t->smtp_user), "smtp_password", password)
                        : NULL;
  char *text = request ? json_dumps(request, JSON_COMPACT) : NULL;
  json_decref(addresses);
  json_decref(password);
  json_decref(request);
  return text;
}

/* ---- the program ---- */

static void end_process(struct notifier *n, struct buf *output) {
  loop_timer_cancel(n->api->loop, &n->limit);
  loop_io_remove(n->api->loop, &n->io);
  subprocess_finish(&n->process, output);
  n->running = false;
}

static void finish(struct notifier *n, const char *error) {
  struct buf output = BUF_INIT(OUTPUT_MAX + 1);
  end_process(n, &output);
  char text[400];
  size_t used = 0;
  for (size_t i = 0; i < output.len && used < sizeof text - 1; i++)
    text[used++] = output.data[i] == '\n' ? i + 1 == output.len ? '\0' : ';' : (char)output.data[i];
  text[used] = 0;
  pb_make_utf8(text);
  buf_free(&output);
  n->done(n->arg, *text ? text : error);
}

static void on_ended(void *arg, uint32_t events) {
  (void)events;
  finish(arg, "");
}

static void on_limit(void *arg) {
  finish(arg, "the message was not sent within two minutes");
}

int notifier_send(struct notifier *n, const Model__Alert *alert, enum notifier_state state, notifier_fn *done, void *arg, struct err *err) {
  char program[PATH_MAX];
  if (subprocess_beside(PROGRAM, program, err) < 0)
    return -1;
  const char *const argv[] = {program, NULL};
  char *text = message(n->api, alert, state, err);
  if (!text)
    return -1;
  int rc = subprocess_start(&n->process, &(struct subprocess_options){.argv = argv, .input = text, .output_max = OUTPUT_MAX}, err);
  crypto_wipe(text, strlen(text));
  free(text);
  if (rc < 0)
    return -1;
  n->running = true;
  n->done = done;
  n->arg = arg;
  if (loop_io_add(n->api->loop, &n->io, n->process.ended, EPOLLIN, err) == 0) {
    loop_timer_in(n->api->loop, &n->limit, LIMIT);
    return 0;
  }
  struct buf output = BUF_INIT(OUTPUT_MAX + 1);
  end_process(n, &output);
  buf_free(&output);
  return -1;
}

void notifier_init(struct notifier *n, struct api *api) {
  *n = (struct notifier){.api = api};
  n->io = (struct loop_io){.cb = on_ended, .arg = n, .fd = -1};
  n->limit = (struct loop_timer){.cb = on_limit, .arg = n};
}

void notifier_fini(struct notifier *n) {
  struct buf output = BUF_INIT(OUTPUT_MAX + 1);
  if (n->running)
    end_process(n, &output);
  buf_free(&output);
}
