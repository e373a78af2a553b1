/* The private state of the infra repository's controller, and the steps of its current task; see infra_sync.h. Threads: the loop's. */
#ifndef ORCA_APISERVER_CONTROLLERS_GIT_INFRA_TASK_H
#define ORCA_APISERVER_CONTROLLERS_GIT_INFRA_TASK_H

#include "orca-apiserver/controllers/git/infra_sync.h"
#include "orca-apiserver/git/status_report.h"
#include "orca-apiserver/rest/own_request.h"

#define INFRA_SHORT_COMMIT 10 /* characters of a commit in texts */

struct infra_sync {
  struct controller controller;
  const struct controller_context *ctx;
  struct git_task *fetch;
  struct status_reports statuses;
  struct own_request *deploy;
  struct push_rehearsal *rehearsal;
  char rehearsed[80];    /* its parameter for the deploy; "": it has not passed */
  unsigned rehearsals;   /* of the current commit */
  int64_t started_ms;    /* when its deploy began; 0: none is running */
  int64_t previous_ms;   /* of the record when the current task began */
  infra_drift_fn *drift; /* waits for an answer; NULL: the current fetch is for a deploy */
  void *drift_arg;
  json_t *body, *names; /* of the deploy that is being started */
  json_t *hashes;       /* of its commit's parts: push_changes.h */
  json_t *encrypted;    /* its secrets.enc.toml that are still to be set: PROJECT → text */
  json_t *untried;      /* those of them that are still to be tried */
  json_t *repairs;      /* the unchanged files that are still to be compared with the cluster */
  json_t *drifted;      /* see infra_drift.secrets */
  json_t *requested;    /* {PROJECT/NAME: null} that the next fetch deploys even if they are unchanged */
  json_t *included;     /* the same for the current fetch */
  json_t *consumed;     /* the same for the current deploy */
  bool checked;         /* a dry run has shown that the deploy is accepted */
  char secrets_of[65];  /* the project whose file is being sent */
  char commit[80], subject[200], confirmed[80];
  char *hosts;          /* the git host's SSH keys, of the last fetch */
  uint8_t settings[32]; /* hash of [git] when it was used last */

  char announced[80];         /* the commit of the last webhook */
  int64_t asked_ms;           /* of the newest waiting request by a push or a user, except duplicates; 0: none */
  int64_t queued_ms;          /* of the oldest waiting push, whose changes the newer ones contain; 0: none */
  int64_t serving_ms;         /* infra_waiting_since_ms() when the current fetch began */
  int64_t whole_asked_ms;     /* of the last `git deploy` */
  int64_t rollbacks_since_ms; /* a later rollback takes precedence over the current deploy */

  bool asked;            /* a request has reached this master; otherwise only the leader fetches */
  bool whole_asked;      /* by `git deploy`: the next deploy also takes back what was changed by hand */
  bool whole;            /* the current one does */
  bool only_hashes;      /* the current fetch is for the hashes of the deployed commit, which an earlier release has not stored */
  bool atomic;           /* the current deploy returns when it fails */
  bool repeated;         /* it had been interrupted */
  bool stays;            /* its changes are in the cluster */
  bool may_have_changed; /* it may have changed the cluster, even if it failed */
  bool omits_blocked;    /* it leaves out the projects with blocked parts */
  bool awaits_cache;     /* its record is stored, but not in the cache yet */
  bool busy, again, full, forget_host;
};

/* ---- infra_record.c ---- */

/* state: success, failure or pending. */
void infra_report_status(struct infra_sync *s, const char *state, const char *text);
/* Returns a copy of the record, or a new record. */
Model__GitState *infra_edit(struct infra_sync *s);
void infra_set_names(char ***list, size_t *count, const json_t *names);
/* Like infra_edit(), and sets the current commit and its result. services: NULL keeps the list. */
Model__GitState *infra_edit_commit(struct infra_sync *s, const char *result, const json_t *services);
/* Writes the record, with an event where kind is not NULL. Takes state. */
void infra_store(struct infra_sync *s, Model__GitState *state, const char *kind, const char *message);
/* Stores the outcome of the commit. `result` is "deployed", "failed" or "held". */
void infra_store_result(struct infra_sync *s, const char *result, const json_t *services, const char *text);

/* ---- infra_deploy.c ---- */

/* Sends a request as an admin, which anyone who can push to the branch is. Web UI commits are authorized before the push. Takes body. */
int infra_post(struct infra_sync *s, const char *path, json_t *body, const char *const *query, own_request_fn *done, struct err *err);
/* Sends and removes the first secrets.enc.toml in `files`. flag: a query parameter, or NULL. */
int infra_send_secrets(struct infra_sync *s, json_t *files, const char *flag, own_request_fn *done, struct err *err);
/* Takes the next step. Secrets are set only when the deploy is accepted and all of their files can be read: a refused push changes nothing. */
void infra_advance_deploy(struct infra_sync *s);

/* ---- infra_prepare.c ---- */

/* Stores which services the deploy concerns before it starts: if it is interrupted, those that leave the repository are still known. */
void infra_prepare_deploy(struct infra_sync *s, const json_t *answer);

/* ---- infra_drift.c ---- */

/* One of drift and err is NULL. */
void infra_finish_drift(struct infra_sync *s, const struct infra_drift *drift, const struct err *err);
void infra_plan_drift(struct infra_sync *s, const json_t *answer, const char *error);

/* ---- infra_fetch.c ---- */

void infra_on_fetched(void *arg, json_t *answer, const struct err *err);
json_t *infra_fetch_request(struct infra_sync *s, const Model__GitRepo *repo, struct err *err);
void infra_start_fetch(struct infra_sync *s);

/* ---- infra_sync.c ---- */

/* Ends the current task, and schedules the next fetch. */
void infra_finish(struct infra_sync *s);
/* Returns whether another master has begun or ended a deploy since the current task began. */
bool infra_was_taken_over(const struct infra_sync *s);
/* Returns the time after which a rollback takes precedence over the waiting requests, or 0 if there are none. */
int64_t infra_waiting_since_ms(const struct infra_sync *s);
/* Queues a request that was not served again. asked_ms may be 0. */
void infra_requeue(struct infra_sync *s, int64_t asked_ms);
/* Yields to another master, and fetches again after it for the requests that reached only this one. */
void infra_abandon(struct infra_sync *s);

#endif
