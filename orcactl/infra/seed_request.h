/* Sends a sync request to one volume, with the file contents that its node needs. Threads: none. */
#ifndef ORCA_ORCACTL_INFRA_SEED_REQUEST_H
#define ORCA_ORCACTL_INFRA_SEED_REQUEST_H

#include "common/spec/seed/seed_document.h"
#include "orcactl/infra/seed_stream.h"

/* Sends the first bytes, so that the node prepares while the caller scans the directory. row: of GET /volumes. */
int seed_request_begin(struct seed_stream *stream, struct ctl *ctl, const json_t *row, struct err *err);

/* Completes it. request: with a header and the files of `directory`. Returns the node's SeedReport, which the caller owns, or NULL. */
json_t *seed_request_send(struct seed_stream *stream, const json_t *row, const char *directory, const struct seed_document *request, struct err *err);

#endif
