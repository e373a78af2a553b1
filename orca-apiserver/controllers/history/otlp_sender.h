/* Sends metrics and spans to [observability] otlp_endpoint. The leading master sends the newest values of the history after each sample; every master
 * passes on the spans that its proxies report. What can't be delivered is left out. Threads: the loop's. */
#ifndef ORCA_APISERVER_HISTORY_OTLP_SENDER_H
#define ORCA_APISERVER_HISTORY_OTLP_SENDER_H

#include "orca-apiserver/controllers/controller.h"
#include "orca-apiserver/state/history.h"
#include "proto/node.pb-c.h"

struct otlp_sender;

struct otlp_sender *otlp_sender_new(const struct controller_context *ctx);
void otlp_sender_free(struct otlp_sender *o);
void otlp_sender_metrics(struct otlp_sender *o, const struct history *history);
void otlp_sender_spans(struct otlp_sender *o, const char *node, const Node__Spans *spans);

#endif
