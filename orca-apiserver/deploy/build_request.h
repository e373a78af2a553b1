/* Asks for a build of a service's image; builds/ carries it out. Threads: the loop's. */
#ifndef ORCA_APISERVER_BUILD_REQUEST_H
#define ORCA_APISERVER_BUILD_REQUEST_H

#include "orca-apiserver/state/record_writer.h"

#define BUILD_MASTER_LOST "the master coordinating the build became unreachable" /* Build.error; another request may succeed */

/* Adds a build of the repository of a service or job to txn, unless one waits already. Returns its number; 0: err. by: for the history. */
uint64_t build_request(struct record_writer *writer, const char *project, const char *name, const char *by, struct storec_txn *txn, struct err *err);
/* The same for files that `master` has got: builds_take() then gives them to the build. */
uint64_t build_request_of_files(struct record_writer *writer, const char *project, const char *name, const char *by, const char *master,
                                struct storec_txn *txn, struct err *err);

/* Likewise for a spec that is not deployed yet. Its image is not rolled out: the deploy names it. inputs: has `sources` and `bases`.
 * If it also has `spec` and `commit`, master is NULL, and the leading master fetches that commit. */
uint64_t build_request_for_deploy(struct record_writer *writer, const Model__ServiceSpec *spec, const Model__Build *inputs, const char *by,
                                  const char *master, struct storec_txn *txn);

#endif
