/* The records of the entries of commands.toml. They are never deleted, because an entry without a record would run again.
 *
 *   from            to                 by
 *   (new), SKIPPED  PENDING            a deploy, in its transaction
 *   (new)           RUNNING            the same for a sync, which is that deploy itself
 *   (new), SKIPPED  SKIPPED for good   a deploy of a file that the cluster does not know; the record has no `position`
 *   PENDING         RUNNING            the controller, in the transaction that restarts the service or requests the reboot
 *   PENDING         SKIPPED            the controller: the deploy or an earlier entry has failed, or the token is no longer valid
 *   PENDING         FAILED             the controller: the action is refused
 *   RUNNING         SUCCEEDED, FAILED  the controller
 *
 * A new or restored cluster cannot tell which entries have run. It knows the file, or one project's part of it, only after a deploy has stored a
 * marker: a record without a command.
 *
 * Each project has its own IDs, so that its tokens can neither see nor use up those of others. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_COMMANDS_COMMAND_RUNS_H
#define ORCA_APISERVER_STATE_COMMANDS_COMMAND_RUNS_H

#include "common/spec/formats/command_file.h"
#include "orca-apiserver/state/json_out.h"
#include "orca-apiserver/state/records.h"

#define COMMAND(state) MODEL__COMMAND_STATE__COMMAND_##state
#define COMMAND_RUNS_MAX 2000u /* of each project, and of the cluster */

/* Returns the record with the entry's ID, which may be of another action, or NULL. */
const Model__CommandRun *command_run_find(const struct api_cache *cache, const Model__InfraCommand *command);
/* Returns the number of records that count toward the entry's limit. */
size_t command_runs_in_scope(const struct api_cache *cache, const Model__InfraCommand *command);
/* The transaction conflicts if the stored record differs from the cached one. */
void command_run_put(const struct api_cache *cache, const Model__CommandRun *run, struct storec_txn *txn);

bool command_run_is_open(const Model__CommandRun *run);
/* Returns whether the entry has neither started nor been accepted, as far as the records show. */
bool command_is_new(const struct api_cache *cache, const Model__InfraCommand *command);
/* Returns whether a deploy would accept the entry: it is new, and the cluster knows the file. */
bool command_is_due(const struct api_cache *cache, const Model__InfraCommand *command);
/* Returns whether a deploy of these entries is a sync. file may be NULL. */
bool command_sync_is_due(const struct api_cache *cache, const Model__CommandFile *file);

/* project "": the whole file. */
bool command_file_is_known(const struct api_cache *cache, const char *project);
void command_file_put_known(const char *project, struct storec_txn *txn);
/* Deletes all markers, after a restore. */
void command_file_forget(const struct api_cache *cache, struct storec_txn *txn);

const char *command_state_name(Model__CommandState state);
/* Writes "id", "project", "action" and "target". */
void command_json(const Model__InfraCommand *command, struct api_json *json);

#endif
