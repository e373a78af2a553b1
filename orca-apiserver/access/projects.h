/* Records of projects: which kind a name is of, and what the project was given of the cluster's credentials.
 *
 * A project that an earlier version made has no record until its next change, and keeps everything that it uses. Threads: pure functions of the
 * cache. */
#ifndef ORCA_APISERVER_PROJECTS_H
#define ORCA_APISERVER_PROJECTS_H

#include "common/spec/spec.h"
#include "orca-apiserver/state/records.h"

const Model__Project *project_get(const struct api_cache *cache, const char *name, uint64_t *mod);
/* Whether it has no services, jobs or volumes. */
bool project_is_empty(const struct api_cache *cache, const char *name);
/* Whether a project has the name, has left data under it, or is expected by a token or by cluster.toml. */
bool project_name_is_taken(const struct api_cache *cache, const char *name);

/* Whether its services get the secret for all projects of this name. */
bool project_gets_global_secret(const struct api_cache *cache, const char *project, const char *name);
/* Whether the cluster's git key may read the repository for its builds. */
bool project_gets_repository(const struct api_cache *cache, const char *project, const char *repo);
/* A value of a later release counts as off, and so does that of an empty project. */
Model__PreviewDataAccess project_preview_data(const struct api_cache *cache, const char *project);

/* Collects changes of several projects' records for one transaction. */
struct project_edit {
  const struct api_cache *cache;
  const char *by;
  int64_t now_ms;
  bool for_all_projects;     /* the caller's token: it gives what a spec names */
  const json_t *new_secrets; /* {PROJECT: {NAME: VALUE}} that the same transaction sets; may be NULL */
  struct api_smap records;   /* name → Model__Project */
};
/* The spec becomes a revision: its project gets a record, with what the spec is given. */
void project_edit_add_spec(struct project_edit *edit, const Model__ServiceSpec *spec);
/* Stores copy_secrets = false for the projects that the set creates, unless it specifies that key. */
void project_edit_isolate_new(struct project_edit *edit, const struct spec_set *set);
/* Clears the stored copy_secrets = false. */
void project_edit_copy_secrets(struct project_edit *edit, const char *project);
void project_edit_set_preview_data(struct project_edit *edit, const char *project, Model__PreviewDataAccess access);
/* Sets where its commit statuses go. NULL for both removes the setting. */
void project_edit_set_status_host(struct project_edit *edit, const char *project, const char *host, const char *url);
/* Notes what an earlier version's project uses, before a change of its secrets can alter that. */
void project_edit_add_name(struct project_edit *edit, const char *project);
/* Adds the records that differ to txn, and frees the edit. false: they were too many, and the rest needs another transaction. */
bool project_edit_end(struct project_edit *edit, struct storec_txn *txn);

/* The transaction conflicts when a project of that name has appeared meanwhile. */
void project_put_preview(const struct api_cache *cache, const Model__Preview *preview, struct storec_txn *txn);

#endif
