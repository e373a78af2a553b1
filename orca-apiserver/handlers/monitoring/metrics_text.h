/* Writes Prometheus text, exposition format 0.0.4. Threads: pure functions. */
#ifndef ORCA_APISERVER_METRICS_TEXT_H
#define ORCA_APISERVER_METRICS_TEXT_H

#include "common/buf.h"

void metrics_head(struct buf *out, const char *name, const char *type, const char *help);
/* Appends {key="value" for the first label of a line, and ,key="value" for others. The caller adds the closing }. */
void metrics_label(struct buf *out, const char *key, const char *value, bool first);

#endif
