/* Sends a sync request to one volume, with the file contents that its node needs. Threads: none. */
#ifndef ORCA_ORCACTL_INFRA_SEED_REQUEST_H
#define ORCA_ORCACTL_INFRA_SEED_REQUEST_H

#include "common/spec/seed/seed_document.h"
#include "orcactl/core/ctl.h"

/* row: of GET /volumes. request: with a header and the files of `directory`. Returns the node's SeedReport, which the caller owns, or NULL. */
json_t *seed_request_send(struct ctl *ctl, const json_t *row, const char *directory, const struct seed_document *request, struct err *err);

#endif
