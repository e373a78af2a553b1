/* A request that the apiserver makes to one of its own routes: the deploy of a push, with the rights of an admin, or a tool of an assistant, with
 * those of the asker (assistant/tool_run.h). Threads: the loop's. */
#ifndef ORCA_APISERVER_OWN_REQUEST_H
#define ORCA_APISERVER_OWN_REQUEST_H

#include "orca-apiserver/rest/api.h"

struct own_request;
/* Called once. answer: the response's JSON; of a stream, the data of its last event. NULL: it is no JSON. */
typedef void own_request_fn(void *arg, int status, const json_t *answer);

/* Takes body. query: "KEY=VALUE", or "KEY" for true; ends with NULL. actor: for events and the audit log. `done` is never called before this returns.
 */
struct own_request *own_request_new(struct api *api, const char *method, const char *path, json_t *body, const char *const *query, const char *actor,
                                    own_request_fn *done, void *arg, struct err *err);
/* Also after `done`. Before it: nobody waits for the answer any more, and the change goes on. Takes NULL. */
void own_request_free(struct own_request *own);
struct api_request *own_request_of(struct own_request *own); /* to set its fields before the loop runs again */
/* In `done`: the answer's text, of logs its last MiB. Borrowed. */
const char *own_request_text(struct own_request *own, size_t *ret_len);
void own_request_refusal(const json_t *answer, char out[400]); /* the first fault of an error's answer, or its text */

#endif
