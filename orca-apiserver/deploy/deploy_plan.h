/* Plans a deploy: from the current state and the sent set to new services and revisions. Writes nothing.
 *
 * A spec makes a new revision if spec_same_revision() finds a difference from the desired one (compared unresolved, with defaults, without replicas).
 * A number set by `scale` is kept while the file's replicas don't change. A revision that failed or was rolled back is tried again when it is
 * deployed again (a new generation), and a deploy starts stopped services. Threads: pure functions; the plan owns its messages. */
#ifndef ORCA_APISERVER_DEPLOY_PLAN_H
#define ORCA_APISERVER_DEPLOY_PLAN_H

#include <stdbool.h>

#include "common/spec/node_config.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/deploy/rebuilt_images.h"
#include "orca-apiserver/state/cache.h"

enum api_change {
  API_CHANGE_NONE,
  API_CHANGE_CREATE,
  API_CHANGE_UPDATE, /* a new revision, other rules, or only the end of a removal or a handover */
  API_CHANGE_RETRY,  /* the same revision again, because it failed, its network becomes shared, or its secrets have changed */
  API_CHANGE_SCALE,
  API_CHANGE_START,
  API_CHANGE_REMOVE,
};
const char *api_change_text(enum api_change change);

struct api_plan_item {
  enum api_change change;
  char project[64], name[64];
  bool is_job;
  bool awaited;              /* a job that runs once, and that `depends_on` names: the deploy waits for it */
  bool runs;                 /* a job that is to run now */
  bool follows_parent;       /* it was not sent, and changes only because it inherits from a service that was */
  bool takes_over;           /* replaces a job (or service) with the same name, which this plan removes */
  Model__Service *service;   /* the desired state; NULL for NONE, REMOVE and jobs */
  Model__Job *job;           /* the same for a job */
  Model__Revision *revision; /* to be created, or NULL */
  uint64_t service_mod;      /* mod_revision of the record it was planned on; 0: none */
  bool stop_first;           /* binds a host port or a volume: old instances stop before new ones start */
  bool replaces;             /* its instances */
  uint64_t keeps_images_of;  /* `revision` uses the resolved images of this one; 0: it resolves its own */
  bool older_secrets;        /* an instance runs with an older value of one */
  char *diff;                /* unified diff in TOML; NULL: none */
  char *removes;             /* see removed_settings.h */
  bool stale_image;          /* its `image` is ignored: see built_image.h */
  bool defers_compose;       /* it gets [service.compose] with its next change */

  Model__HostPaths *host_paths; /* see runtime/host_paths.h */
};
struct api_plan {
  struct api_plan_item *items;
  size_t count, size;
  bool cluster_changes;
  uint64_t cluster_mod;
  const json_t *edit_warnings; /* borrowed: see edits/deploy_edits.h */
};

struct api_plan_options {
  bool prune;                      /* remove services that are not in the set: of its projects, or of all if it has cluster.toml */
  bool diffs;                      /* fill in `diff` */
  bool dry_run;                    /* the plan is only shown */
  bool apply_secrets;              /* replace the instances that run with older values */
  const json_t *own_secrets;       /* the set's: instances with older values of these are replaced, too. May be NULL */
  const json_t *new_secrets;       /* those of them that are still to be set; may be NULL */
  bool by_preview;                 /* the set makes a preview */
  bool keeps_stopped;              /* stopped services and schedules get their new spec, but are not started */
  bool undelete;                   /* a created service continues the deleted one with its name */
  bool by_commit;                  /* the set is about to be committed to the infra repository */
  const struct api_principal *who; /* prune ignores the projects that it can't see */
  const struct node_config *node;  /* services can't use its daemons' ports */
  const struct api_rebuilt *rebuilt;
  int64_t now_ms;
  /* What prune may remove, in all projects; NULL: no other limit. */
  bool (*may_prune)(void *arg, const char *project, const char *name);
  /* Asked last: whether prune must leave it alone. May be NULL. */
  bool (*is_protected)(void *arg, const char *project, const char *name);
  void *arg;
};

/* Fills *plan. -1: errors between services or with the policy (all of them in *faults). */
int api_plan_make(const struct api_cache *cache, const struct spec_set *set, const struct api_plan_options *options, struct api_plan *ret,
                  struct spec_faults *faults, struct err *err);
void api_plan_free(struct api_plan *plan);

/* Returns a new revision of `service` with this spec and increments the service's numbers. */
Model__Revision *api_plan_revision(Model__Service *service, const Model__ServiceSpec *spec, const char *actor, int64_t now_ms);
/* Returns the job with a new revision of this spec; old: NULL for a new job. Without a schedule it requests a run. */
Model__Job *api_job_new_revision(const struct api_cache *cache, const Model__Job *old, const Model__ServiceSpec *spec, const char *actor,
                                 int64_t now_ms, Model__Revision **ret_revision);
/* Adds a new revision to a transaction. */
void api_plan_put_revision(const struct api_cache *cache, const Model__Revision *revision, struct storec_txn *txn);
void api_plan_put_item_revision(const struct api_cache *cache, const struct api_plan_item *item, struct storec_txn *txn);
/* The highest revision number in use for this name, including instances of a removed service or job; new numbers follow it. */
uint64_t api_plan_last_revision(const struct api_cache *cache, const char *project, const char *name);

#endif
