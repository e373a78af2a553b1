/* The secrets of a preview: copies of its project's, or random values where the code is a stranger's. Threads: the loop's. */
#ifndef ORCA_APISERVER_PREVIEW_SECRETS_H
#define ORCA_APISERVER_PREVIEW_SECRETS_H

#include "orca-apiserver/controllers/controller.h"

/* Adds them to txn. Commit it with controller_commit_secrets(). */
int preview_add_secrets(const struct controller_context *ctx, const Model__Preview *preview, struct storec_txn *txn, struct err *err);

#endif
