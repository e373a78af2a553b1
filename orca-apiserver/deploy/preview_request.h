/* Asks for previews, and for their end; previews/ carries it out. Threads: the loop's. */
#ifndef ORCA_APISERVER_PREVIEW_REQUEST_H
#define ORCA_APISERVER_PREVIEW_REQUEST_H

#include "orca-apiserver/state/record_writer.h"

struct preview_wish { /* borrowed texts; NULL: none */
  const char *name, *from, *by;
  const char *branch; /* of the services that are built */
  const char *repo;   /* of the pull request, as the services name it: "acme/shop" */
  const char *commit;
  uint64_t number; /* of the pull request */
  bool fork;
  int64_t ttl_ms;           /* 0: it stays until it is removed */
  Model__PreviewData *data; /* set by masking_begin() */
};
/* Adds the preview to txn, or the newer commit of one that exists for the same pull request. -1: err. */
int preview_request(struct record_writer *writer, const struct preview_wish *wish, struct storec_txn *txn, struct err *err);
/* -1: there is none of that name. */
int preview_end(struct record_writer *writer, const char *name, struct storec_txn *txn, struct err *err);
/* "shop-pr-7" */
void preview_name(const char *from, uint64_t number, char out[64]);

#endif
