/* The client of the REST API: one request at a time, with the context's token.
 *
 * An error response sets err; its `details` are kept in ctl->details for ctl_fail(). ctl->unreachable: no response was received. Redirects and proxy
 * settings of the environment are ignored, so the token is sent only to the context's URL. Threads: none. */
#ifndef ORCA_ORCACTL_API_H
#define ORCA_ORCACTL_API_H

#include <jansson.h>
#include <stdbool.h>

#include "common/buf.h"
#include "orcactl/core/ctl.h"

/* Sends a request. ret may be NULL; the caller decrefs it. path starts with a slash. */
int api_call(struct ctl *ctl, const char *method, const char *path, const json_t *body, json_t **ret, struct err *err);

/* The usual end of a command: sends a request, reports its failure, or prints the response as JSON or by `print`. Returns the exit code. */
int api_show(struct ctl *ctl, const char *method, const char *path, const json_t *body, void (*print)(struct ctl *ctl, const json_t *reply));
/* Objects of one kind: {"/api/v1/tokens", "the name of a token"}. */
struct api_collection {
  const char *path, *noun;
};
/* Writes PATH/NAME + tail, with the name escaped. */
int api_item_path(const struct api_collection *of, const char *name, const char *tail, char out[512], struct err *err);
/* Sends that request for each argument and prints "NAME: SAID", or {KEY: [NAME]} at the end. Returns the exit code. */
int api_for_each(struct ctl *ctl, const char *method, const struct api_collection *of, const char *tail, const char *key, const char *said);
void api_say_lost_volumes(const json_t *reply); /* to stderr: those that the removal of a node has given up */
/* Sends what `fd` has, up to its end, as the body of a POST. */
int api_upload(struct ctl *ctl, const char *path, int fd, json_t **ret, struct err *err);

/* Reads events until the server ends the stream (0), on_event returns false (0), or the connection is lost (-1). last_id: the id of the last event,
 * or "". A JSON response is passed on as one event "message". */
int api_stream(struct ctl *ctl, const char *method, const char *path, const json_t *body, char last_id[64],
               bool (*on_event)(void *arg, const char *event, const char *data), void *arg, struct err *err);
/* The same for a GET stream without an end. Also returns 0 when stdout is closed. */
int api_follow(struct ctl *ctl, const char *path, char last_id[64], bool (*on_event)(void *arg, const char *event, const char *data), void *arg,
               struct err *err);
void api_disconnect(struct ctl *ctl); /* the next request connects again */
void api_end(struct ctl *ctl);

/* Writes "/api/v1/services/NAME" (or jobs) + tail + "?project=P&QUERY", from NAME or PROJECT/NAME. -1: invalid name. */
int api_service_path(const char *name, const char *tail, const char *query, char out[512], struct err *err);
int api_job_path(const char *name, const char *tail, const char *query, char out[512], struct err *err);
/* Appends "&KEY=VALUE", escaped; nothing if value is NULL. -1: too long, nothing was appended. */
int api_add_query(struct buf *path, const char *key, const char *value);

/* Reads a number of a response; 0 if it is missing or has another type. */
double api_num(const json_t *object, const char *key);

#endif
