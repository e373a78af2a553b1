/* The report to the masters. Changes are kept, and sent again, until a master acknowledges them.
 *
 * Pure: it is built from the core's state; gateway_rpc.c sends it. One report is in flight at a time. */
#ifndef ORCA_AGENT_REPORT_H
#define ORCA_AGENT_REPORT_H

#include "orca-agent/core/core.h"

#define REPORT_MAX_EVENTS 1000u        /* beyond it the oldest are dropped */
#define REPORT_EVENTS 64u              /* per report: the masters' limit */
#define REPORT_LINES ((size_t)2 << 20) /* bytes of log lines per report, which must fit into one message; further ones are left out */

struct report {
  uint64_t acked_seq, sent_seq; /* of instances' status_seq */
  bool full;                    /* the next report contains everything */
  bool node_dirty;
  char **gone;
  size_t gone_count, gone_size, gone_sent;
  Node__ImageResolved **images;
  size_t image_count, image_size, image_sent;
  Model__Event **events;
  size_t event_count, event_size, event_sent;
};

void report_fini(struct report *r);
void report_gone(struct report *r, const char *instance);
void report_image(struct report *r, const struct agent_action *act);
void report_event(struct report *r, const struct agent_action *act, const char *node, int64_t wall_ms);
bool report_pending(const struct report *r, const struct agent_core *core);
/* After a new connection: the next report contains everything. */
void report_restart(struct report *r);
/* Builds the next report; the caller frees it. node: the node's status, copied and sent only if it has changed. */
Node__StatusReport *report_build(struct report *r, const struct agent_core *core, const Model__NodeStatus *node);
void report_acked(struct report *r);
void report_failed(struct report *r);
/* Returns the status of one instance as it is reported; the caller frees it. */
Model__InstanceStatus *report_instance(const struct agent_core *core, const struct agent_instance *i);

#endif
