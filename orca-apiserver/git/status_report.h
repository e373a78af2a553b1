/* Statuses of commits on the git host, one after the other. The project's record says whose API takes them, and with which token; [git] of
 * cluster.toml is the fallback. Threads: the loop's. */
#ifndef ORCA_APISERVER_STATUS_REPORT_H
#define ORCA_APISERVER_STATUS_REPORT_H

#include <jansson.h>

#include "orca-apiserver/controllers/controller.h"
#include "orca-apiserver/git/git_task.h"

struct status_reports {
  const struct controller_context *ctx;
  struct git_task *task;
  json_t *waiting;  /* requests of orca-git */
  char project[64]; /* of the current task */
};
struct status_report {
  const char *project;                 /* NULL for the infra repository */
  const char *repo, *commit, *context; /* context: which of the commit's statuses this is */
  const char *state;                   /* pending, running, success or failure */
  const char *text, *url;              /* url: where the status leads; NULL: nowhere */
};
/* Does nothing without a token for the repository's host. A status that still waits is replaced by a newer one with the same context. */
void status_report_send(struct status_reports *all, const struct status_report *report);
void status_reports_close(struct status_reports *all);

/* The name of a project's token in SECRETS_OF_GIT. */
void status_token_name(const char *project, char name[KEY_MAX]);

#endif
