/* Metrics and spans as OTLP over HTTP takes them, in JSON. Threads: pure functions. */
#ifndef ORCA_APISERVER_HISTORY_OTLP_FORMAT_H
#define ORCA_APISERVER_HISTORY_OTLP_FORMAT_H

#include "common/buf.h"
#include "orca-apiserver/state/history.h"
#include "proto/node.pb-c.h"

/* The whole body for /v1/metrics: the newest values. */
void otlp_format_metrics(const struct history *history, const char *cluster, int64_t now_ms, struct buf *to);
/* One of `resourceSpans` of the body for /v1/traces. */
void otlp_format_spans(const char *node, const Node__Spans *spans, struct buf *to);

#endif
