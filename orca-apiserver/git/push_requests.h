/* Adds the builds and syncs that a push causes to a transaction, each once, however many webhooks ask for it. Threads: the loop's. */
#ifndef ORCA_APISERVER_GIT_PUSH_REQUESTS_H
#define ORCA_APISERVER_GIT_PUSH_REQUESTS_H

#include "orca-apiserver/state/record_writer.h"

struct push_requests { /* borrowed */
  struct record_writer *writer;
  struct storec_txn *txn;
  struct api_smap *added; /* what txn already has. Its values are numbers */
};

/* Returns the number of the build, or 0. */
uint64_t push_request_build(const struct push_requests *requests, const Model__ServiceSpec *spec, struct err *err);

/* These return how many things are deployed from the branch. repo: "acme/shop". branch: "" for any. */
/* Builds the project's services and jobs with that [service.build] repo, except the one named `except`. */
size_t push_request_builds(const struct push_requests *requests, const char *project, const char *repo, const char *branch, const char *except);
/* Syncs the project and its previews, where they are connected to it. */
size_t push_request_syncs(const struct push_requests *requests, const char *project, const char *repo, const char *branch);

#endif
