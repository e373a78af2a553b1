/* Asks the assistant about one alert at a time: why it is, and if allowed, to repair it. Threads: the loop's. */
#ifndef ORCA_APISERVER_DIAGNOSIS_H
#define ORCA_APISERVER_DIAGNOSIS_H

#include "orca-apiserver/assistant/conversation.h"
#include "orca-apiserver/controllers/alerts/alert_conditions.h"
#include "orca-apiserver/controllers/controller.h"

#define DIAGNOSIS_MAX 1200u              /* bytes */
#define DIAGNOSIS_WAIT_MS INT64_C(30000) /* a message waits no longer for it */

struct diagnosis {
  const struct controller_context *ctx;
  struct conversation *conversation; /* NULL: none runs */
  int64_t started_ms;
  char id[ALERT_ID_MAX]; /* of the alert; "": none */
  char text[DIAGNOSIS_MAX];
  bool over; /* text is the result; "": there was none */
};

/* Whether the alert gets a diagnosis, and has none yet. */
bool diagnosis_is_missing(const struct diagnosis *diagnosis, const Model__Alert *alert);
/* Starts, unless another is asked about, or the last one was too short a time ago. */
void diagnosis_start(struct diagnosis *diagnosis, const Model__Alert *alert);
/* Call it when the result has been stored. */
void diagnosis_taken(struct diagnosis *diagnosis);

#endif
