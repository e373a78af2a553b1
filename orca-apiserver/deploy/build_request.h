/* Asks for a build of a service's image; builds/ carries it out. Threads: the loop's. */
#ifndef ORCA_APISERVER_BUILD_REQUEST_H
#define ORCA_APISERVER_BUILD_REQUEST_H

#include "orca-apiserver/state/record_writer.h"

/* Adds a build of the service's repository to txn, unless one waits already. Returns its number; 0: err. by: for the history. */
uint64_t build_request(struct record_writer *writer, const Model__Service *service, const char *by, struct storec_txn *txn, struct err *err);
/* The same for files that `master` has got: builds_take() then gives them to the build. */
uint64_t build_request_of_files(struct record_writer *writer, const Model__Service *service, const char *by, const char *master,
                                struct storec_txn *txn, struct err *err);

#endif
