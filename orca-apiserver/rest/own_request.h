/* A request that the apiserver makes to one of its own routes, with the rights of whom it acts for: the deploy of a push or of a preview, or a tool
 * of an assistant. Threads: the loop's. */
#ifndef ORCA_APISERVER_OWN_REQUEST_H
#define ORCA_APISERVER_OWN_REQUEST_H

#include <jansson.h>

#include "orca-apiserver/access/auth.h"

struct api;
struct api_request;
struct own_request;
/* Called once. answer: the response's JSON; of a stream, the data of its last event. NULL: it is no JSON. */
typedef void own_request_fn(void *arg, int status, const json_t *answer);

/* Takes body, and copies who. query: "KEY=VALUE", or "KEY" for true; ends with NULL. `done` is never called before this returns. NULL also when who
 * lacks the route's permission. */
struct own_request *own_request_new(struct api *api, const struct api_principal *who, const char *method, const char *path, json_t *body,
                                    const char *const *query, own_request_fn *done, void *arg, struct err *err);
/* Also after `done`. Before it: nobody waits for the answer any more, and the change goes on. Takes NULL. */
void own_request_free(struct own_request *own);
struct api_request *own_request_of(struct own_request *own); /* to set its fields before the loop runs again */
/* In `done`: the answer's text, of logs its last MiB. Borrowed. */
const char *own_request_text(struct own_request *own, size_t *ret_len);
bool own_request_is_transient(int status);                     /* the same request may succeed later */
void own_request_refusal(const json_t *answer, char out[400]); /* the first fault of an error's answer, or its text */

#endif
