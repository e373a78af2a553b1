/* One build of an image: its files, the node's work, its record, the new revision, the commit's status. Threads: the loop's. */
#ifndef ORCA_APISERVER_BUILD_RUN_H
#define ORCA_APISERVER_BUILD_RUN_H

#include "orca-apiserver/controllers/controller.h"
#include "orca-apiserver/git/status_report.h"

struct build_run;
struct build_runs { /* of this master */
  const struct controller_context *ctx;
  struct build_run *list; /* the newest first */
  struct status_reports statuses;
  struct api_smap packs;      /* project → int: see builds_offer_pack() */
  void (*changed)(void *arg); /* one waits for a node, or a node is free again */
  void *arg;
};

/* Fetches the newest commit of the service's branch. record: of the waiting build, copied; NULL: build only if the commit was not built yet, under a
 * new record. A record with `spec` is built from its own commit. */
int build_run_fetch(struct build_runs *all, const Model__ServiceSpec *spec, const Model__Build *record, struct err *err);
/* The same with files that were sent: it takes the file, whose archive begins at `offset`. The spec is copied if the record has `sources`. */
void build_run_take(struct build_runs *all, const Model__ServiceSpec *spec, const Model__Build *record, json_t *secrets, int archive, uint64_t offset,
                    uint64_t size);
/* Holds back repository builds until those of build_order.h have finished, so that none is rolled out before its migration. */
void build_runs_follow_prerequisites(struct build_runs *all);
/* The oldest run that waits for a node; NULL: none. The service's spec is borrowed from the cache. */
struct build_run *build_run_waiting(const struct build_runs *all, const Model__ServiceSpec **ret_spec);
void build_run_begin(struct build_run *run, const char *node);
void build_run_fail(struct build_run *run, const char *why);
/* Ends the run of a build that another writer has marked as failed. */
void build_runs_cancel(struct build_runs *all, const Model__Build *record);
void build_runs_close(struct build_runs *all);
void build_runs_offer_pack(struct build_runs *all, const char *project, int pack); /* as builds_offer_pack() */

bool build_runs_use_node(const struct build_runs *all, const char *node);
/* number 0: any of the service, also one that may turn out not to be needed. */
bool build_runs_has(const struct build_runs *all, const char *project, const char *name, uint64_t number);
/* Of repositories. Omits those that are held back if one of them waits for `next`, which may be NULL. */
size_t build_runs_count(const struct build_runs *all, const Model__ServiceSpec *next);

#endif
