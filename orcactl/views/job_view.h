/* Output of jobs and their runs, shared by several commands. Threads: none. */
#ifndef ORCA_ORCACTL_JOB_VIEW_H
#define ORCA_ORCACTL_JOB_VIEW_H

#include <jansson.h>

#include "orcactl/core/ctl.h"
#include "orcactl/terminal/table.h"

enum table_color job_color(const char *state);
extern const struct table_form job_table;
/* The table of a job's runs. */
extern const struct table_form job_run_table;

/* `explain` and `inspect` of a job. */
void job_explain(struct ctl *ctl, const json_t *reply);
void job_inspect(struct ctl *ctl, const json_t *reply);

/* Requests the service NAME at its path + tail, or the job if there is no such service. *job: it is a job. */
int job_or_service(struct ctl *ctl, const char *name, const char *tail, json_t **ret, bool *job, struct err *err);

#endif
