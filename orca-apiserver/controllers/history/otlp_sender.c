#include "orca-apiserver/controllers/history/otlp_sender.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/http/post_link.h"
#include "common/log.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/controllers/history/otlp_format.h"

#define BODY_MAX ((size_t)16 << 20) /* as much as orca-post takes */
#define SPANS_MAX ((size_t)4 << 20)
#define SPANS_BEGIN "{\"resourceSpans\":["

struct otlp_sender {
  const struct controller_context *ctx;
  struct post_link *link;    /* NULL: there is no endpoint */
  char url[1100];            /* the link's */
  struct buf metrics, spans; /* what waits; spans: without the end */
  struct buf body;           /* on its way; empty: none is */
  bool failed;               /* the log says so */
};

static int give_login(void *arg, struct post_link *l, const char *url, struct err *err) {
  const struct otlp_sender *o = arg;
  const Model__ClusterSpec *cluster = api_settings(o->ctx->cache);
  char *password = NULL;
  (void)url;
  if (*PB_STR(cluster->otlp_password) && !(password = secrets_fill_in(o->ctx->cache, o->ctx->keyring, cluster->otlp_password, err)))
    return -1;
  post_link_login(l, cluster->otlp_user, password);
  secrets_text_free(password);
  return 0;
}

static void send_next(struct otlp_sender *o);

static void on_done(void *arg, int status, const char *why) {
  struct otlp_sender *o = arg;
  char text[16];
  bool taken = status >= 200 && status < 300;
  snprintf(text, sizeof text, "%d", status);
  if (!taken && !o->failed)
    log_warn("failed to send metrics and spans to [observability] otlp_endpoint", "status", status ? text : NULL, "error", why);
  else if (taken && o->failed)
    log_info("resumed sending metrics and spans to [observability] otlp_endpoint");
  o->failed = !taken;
  buf_free(&o->body);
  send_next(o);
}

/* Returns whether there is an endpoint. */
static bool follow_settings(struct otlp_sender *o) {
  static const struct post_link_ops ops = {give_login, on_done};
  const char *url = PB_STR(api_settings(o->ctx->cache)->otlp_endpoint);
  if (strcmp(o->url, url) != 0) {
    post_link_free(o->link);
    o->link = NULL;
    buf_free(&o->body);
    o->failed = false;
    snprintf(o->url, sizeof o->url, "%s", url);
  }
  if (*url && !o->link && !(o->link = post_link_new(o->ctx->loop, url, &ops, o)))
    log_error("not enough memory to send metrics and spans");
  return o->link != NULL;
}

static void send_next(struct otlp_sender *o) {
  if (o->body.len)
    return;
  struct buf *next = o->metrics.len ? &o->metrics : &o->spans;
  if (!next->len || !follow_settings(o)) {
    buf_free(&o->metrics);
    buf_free(&o->spans);
    return;
  }
  if (next == &o->spans)
    buf_add_str(next, "]}");
  o->body = *next;
  *next = BUF_INIT(o->body.cap);
  post_link_send(o->link, next == &o->spans ? "/v1/traces" : "/v1/metrics", &o->body);
}

void otlp_sender_metrics(struct otlp_sender *o, const struct history *history) {
  if (!follow_settings(o) || !controller_leads(o->ctx))
    return;
  buf_free(&o->metrics); /* older values that still wait */
  otlp_format_metrics(history, PB_STR(api_settings(o->ctx->cache)->name), controller_now_ms(o->ctx), &o->metrics);
  if (buf_failed(&o->metrics)) {
    log_error("not enough memory to send metrics");
    buf_free(&o->metrics);
  }
  send_next(o);
}

void otlp_sender_spans(struct otlp_sender *o, const char *node, const Node__Spans *spans) {
  struct buf one = BUF_INIT(SPANS_MAX);
  if (PB_GET(spans, dropped, 0))
    log_debug("a proxy has dropped spans", "node", node);
  otlp_format_spans(node, spans, &one);
  if (!buf_failed(&one) && spans->n_spans && o->spans.len + one.len + sizeof SPANS_BEGIN < SPANS_MAX) {
    buf_add_str(&o->spans, o->spans.len ? "," : SPANS_BEGIN);
    buf_add(&o->spans, one.data, one.len);
  }
  buf_free(&one);
  send_next(o);
}

struct otlp_sender *otlp_sender_new(const struct controller_context *ctx) {
  struct otlp_sender *o = xcalloc(1, sizeof *o);
  *o = (struct otlp_sender){.ctx = ctx, .metrics = BUF_INIT(BODY_MAX), .spans = BUF_INIT(SPANS_MAX)};
  return o;
}

void otlp_sender_free(struct otlp_sender *o) {
  post_link_free(o->link);
  buf_free(&o->metrics);
  buf_free(&o->spans);
  buf_free(&o->body);
  free(o);
}
