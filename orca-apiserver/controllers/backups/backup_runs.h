/* What the leading master keeps in memory of each piece of open work: why it waits, its call to a node, and that call's result until it is stored.
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_BACKUP_BACKUP_RUNS_H
#define ORCA_APISERVER_BACKUP_BACKUP_RUNS_H

#include "orca-apiserver/controllers/backups/backup_task.h"
#include "orca-apiserver/exec/engine_checks.h"
#include "orca-apiserver/controllers/controller.h"
#include "orca-apiserver/state/backups/backup_restore.h"

struct backup_runs {
  struct controller *controller; /* is run when a call ends */
  struct backup_run *list;
};

struct backup_run {
  struct backup_runs *all;
  struct backup_run *next;
  /* What it is for: */
  Node__BackupWork kind; /* never WORK_LOAD, which is a part of a restore */
  char project[64], service[64];
  uint64_t number; /* 0 for a scan */
  int64_t requested_ms;

  char node[64], step[300];
  unsigned percent;
  int64_t waits_since_ms, not_before_ms; /* 0: it does not */
  unsigned interruptions;
  bool interrupted; /* its last call was, and the node may not know that yet */
  bool by_command;  /* it runs in an instance of the service: backup_command.h */
  bool may_load;    /* this master has set BackupUse.loading, and the hook has not begun */

  Node__BackupWork work; /* of the call */
  char operation[BACKUP_OPERATION_MAX];
  struct bus_call *call;
  Node__BackupTask *task; /* only its path, label and targets' names */
  bool ended;
  bool has_verify_hook;
  char error[512];
  Node__BackupResult *result;   /* may be NULL also when it has ended */
  struct command_run *command;  /* of a call by command; plain memory */
  struct engine_checks *checks; /* of the service that was started on the restored data */
};

/* Finds the run, or makes it. */
struct backup_run *backup_run_get(struct backup_runs *all, Node__BackupWork kind, const char *project, const char *service, uint64_t number,
                                  int64_t requested_ms);
void backup_run_reset(struct backup_run *run); /* cancels its call, and forgets the result */
void backup_run_free(struct backup_run *run);

/* Whether a call can go to the node now. If not, the run waits, or has ended with an error. One task runs on a node at a time, a backup has its
 * repository for itself, and a restore comes first. A service's command is no task of its node. */
bool backup_run_may_call(struct backup_run *run, const char *node);
void backup_run_call(struct backup_run *run, const struct backup_order *order);
void backup_run_on_failed(void *run, const struct err *why); /* of its call */
/* It can't go on now. After a time limit this ends it. */
void backup_run_wait(struct backup_run *run, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void backup_run_end(struct backup_run *run, const char *error); /* error: "" after a success */

#endif
