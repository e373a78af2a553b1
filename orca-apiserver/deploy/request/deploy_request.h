/* The state of one POST /deploy, and its plan, which is made again for each attempt of the transaction. Threads: the loop's. */
#ifndef ORCA_APISERVER_DEPLOY_REQUEST_DEPLOY_REQUEST_H
#define ORCA_APISERVER_DEPLOY_REQUEST_DEPLOY_REQUEST_H

#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/deploy/edits/deploy_edits.h"
#include "orca-apiserver/deploy/rebuilt_images.h"
#include "orca-apiserver/deploy/runtime/seed_survey.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/state/deploy_records.h"

#define DEPLOY_PLAN_MAX ((size_t)32 << 20)

struct deploy_request {
  struct spec_set set;      /* its `cluster`: all settings after the deploy, computed again for each plan */
  Model__ClusterSpec *sent; /* the sections of cluster.toml that came with the request */
  bool prune, wait, atomic;
  bool only_new;          /* until a part is stored */
  char id[DEPLOY_ID_MAX]; /* of its record; "": none */
  Model__HostPaths *host_paths;
  struct api_rebuilt rebuilt;
  json_t *new_secrets;     /* of the set, still to be set: deploy_secrets.h */
  json_t *kept_secrets;    /* see deploy_secrets_keep_rotated() */
  bool rehearses;          /* POST /rehearsals */
  json_t *encrypted_files; /* of a rehearsal, still to be decrypted: {PROJECT: TEXT} */
  json_t *decrypted;       /* the values that they would change: {PROJECT: {NAME: VALUE}} */
  char *operation;         /* the rehearsal's ID; NULL: there is nothing to rehearse */
  struct deploy_edits edits;
  struct seed_findings directories;
  struct api_request *request; /* referenced while agents are asked */
  struct buf plan;             /* the answer's fields, as JSON */
  bool begun;                  /* a part is stored: `plan` stays */
  unsigned tries;              /* api_write.tries of the last part */
};

/* Takes a struct deploy_request. */
void deploy_request_free(void *ctx);

bool deploy_may_change_cluster(const struct api_request *r);
/* Removes the secret values that the deploy must not set: see deploy_secrets.h. */
void deploy_request_keep_secrets(struct api_request *r, struct deploy_request *d);
/* Decided for each attempt: of two deploys with the same sync entry, only the first discards edits. */
int deploy_request_merge_edits(struct api_request *r, struct deploy_request *d, struct err *err);
/* Plans against the current cache. After a success, the caller frees the plan. */
int deploy_request_plan(struct api_request *r, struct deploy_request *d, bool diffs, struct api_plan *plan, struct spec_faults *faults,
                        struct err *err);
/* The changes of the cluster's settings, for tokens that may change them. */
void deploy_request_cluster_json(struct api_request *r, const struct deploy_request *d, const struct api_plan *plan, struct api_json *json);

#endif
