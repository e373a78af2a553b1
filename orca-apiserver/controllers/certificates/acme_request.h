/* What orca-acme is told on its stdin (orca-apiserver/helpers/acme/main.c lists it): made of the cache, with decrypted keys. Threads: the loop's. */
#ifndef ORCA_APISERVER_ACME_REQUEST_H
#define ORCA_APISERVER_ACME_REQUEST_H

#include "orca-apiserver/access/site_certs.h"
#include "orca-apiserver/controllers/controller.h"

/* Appends the task as one line of JSON. The caller wipes the buffer: it has the account's key. */
int acme_request(const struct controller_context *ctx, enum site_task task, const char *name, struct buf *line, struct err *err);
/* Appends the line with the HMAC key of [acme] eab_hmac_key, likewise. */
int acme_request_binding_key(const struct controller_context *ctx, struct buf *line, struct err *err);
/* Opens [acme] dns_hook for orca-acme, which is another user and may be unable to. -1: there is none that this process could run. */
int acme_request_open_hook(const struct controller_context *ctx);

#endif
