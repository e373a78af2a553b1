/* Columns and rows of `orcactl tui` that no other command prints in this form, and where they are in responses. Threads: none. */
#ifndef ORCA_ORCACTL_RESOURCE_ROWS_H
#define ORCA_ORCACTL_RESOURCE_ROWS_H

#include <jansson.h>
#include <stdbool.h>

#include "orcactl/terminal/table.h"

extern const struct table_form rows_usage_table; /* of an instance in GET /top */
extern const struct table_form rows_event_table;

/* Whether the row needs attention. */
bool rows_service_is_bad(const json_t *service);
bool rows_instance_is_bad(const json_t *instance);
bool rows_node_is_bad(const json_t *node);
bool rows_job_is_bad(const json_t *job);

/* The rows in a response, as a new array or a reference. subject: the name of the row from which the view was opened. */
json_t *rows_runs_of(const json_t *reply, const char *subject);
json_t *rows_events_of(const json_t *reply, const char *subject); /* newest first */
json_t *rows_instances_of_all(const json_t *reply, const char *subject);
json_t *rows_deliveries_of(const json_t *reply, const char *subject);

#endif
