/* The record /notices: messages about what has happened, until every receiver has them. Threads: pure functions.
 *
 * What can repeat by itself, like a failing job, is told at once the first time. Further ones with the same id are counted, and told in one message
 * when NOTICE_PAUSE_MS have passed. */
#ifndef ORCA_APISERVER_NOTICE_QUEUE_H
#define ORCA_APISERVER_NOTICE_QUEUE_H

#include <stdbool.h>

#include "proto/model.pb-c.h"

#define NOTICES_MAX 200u
#define NOTICE_TEXT_MAX 700
#define NOTICE_PAUSE_MS INT64_C(3600000)
#define NOTICE_GIVE_UP_MS (24 * NOTICE_PAUSE_MS)

struct notice_news {
  char id[200];               /* "job-failed.shop.report" */
  const char *project, *kind; /* borrowed; project "": of the cluster */
  char text[600];
  int64_t ms;
  bool repeats;
};

/* The queue is a copy that the caller owns. */
void notice_add(Model__NoticeQueue *queue, const struct notice_news *news, int64_t now_ms);
/* The notice that is to be sent now; NULL: none. First tries come before repeated ones. */
const Model__Notice *notice_due(const Model__NoticeQueue *queue, int64_t now_ms);
Model__Notice *notice_find(const Model__NoticeQueue *queue, uint64_t number); /* NULL: it is gone */
/* Keeps other masters from sending it too, unless no result is stored for a while. */
void notice_begin_try(Model__Notice *notice, int64_t now_ms);
/* Removes the notice if error is "", or if it is too old. Else plans the next try. */
void notice_end_try(Model__NoticeQueue *queue, uint64_t number, const char *error, const uint64_t *delivered, size_t count, int64_t now_ms);
/* Its text, with how often it has happened. */
void notice_text(const Model__Notice *notice, char out[NOTICE_TEXT_MAX]);
/* The delay after this number of failed tries, of alerts too. */
int64_t notice_retry_ms(uint32_t failures);

#endif
