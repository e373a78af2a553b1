/* What the functions that components import have in common: the resources of a call, and values of the component model.
 * Threads: one call belongs to one thread. */
#ifndef ORCA_WASM_COMPONENT_HOST_H
#define ORCA_WASM_COMPONENT_HOST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "orca-agent/helpers/wasm/http_client.h"
#include "orca-agent/helpers/wasm/wasi.h"
#include "orca-agent/helpers/wasm/wasmtime_api.h"

#define HOST_CHUNK 16384 /* bytes that one read or write moves: the API takes 64 bytes of memory for each */

enum resource_kind {
  RESOURCE_NONE,
  RESOURCE_FIELDS,
  RESOURCE_REQUEST,
  RESOURCE_INCOMING_BODY,
  RESOURCE_TRAILERS,
  RESOURCE_RESPONSE,
  RESOURCE_OUTGOING_BODY,
  RESOURCE_OUTPARAM,
  RESOURCE_OUTGOING_REQUEST,
  RESOURCE_REQUEST_OPTIONS,
  RESOURCE_FUTURE_RESPONSE,
  RESOURCE_INCOMING_RESPONSE,
  RESOURCE_INPUT,
  RESOURCE_OUTPUT,
  RESOURCE_POLLABLE,
  RESOURCE_ERROR,
  RESOURCE_OTHER, /* of interfaces that orca does not provide: there is never one */
};

/* Where an output stream leads. */
enum sink { SINK_OUTPUT, SINK_LOG, SINK_BODY };

/* What a pollable with a transfer waits for. */
enum awaited { AWAIT_HEAD, AWAIT_DATA };

struct resource {
  enum resource_kind kind;
  enum sink sink;    /* of RESOURCE_OUTPUT */
  uint16_t status;   /* of RESOURCE_RESPONSE */
  bool taken;        /* its body was asked for */
  int64_t ready_ns;  /* of RESOURCE_POLLABLE, monotonic */
  struct buf fields; /* of RESOURCE_FIELDS and RESOURCE_RESPONSE: see fields.h */
  /* A reference, if it belongs to a request that the component makes; NULL if to the one that it handles. */
  struct http_transfer *transfer;
  enum awaited awaited;
  int64_t timeouts_ns[HTTP_TIMEOUT_COUNT]; /* of RESOURCE_REQUEST_OPTIONS; 0: none */
};

/* What a call of a component has, besides its wasi_state. */
struct host {
  struct wasi_state *state;
  wasmtime_context_t *context;
  struct resource *resources; /* by their number minus 1 */
  size_t count, room;
  struct buf body;   /* of the response */
  struct buf answer; /* its head */
  uint16_t status;
  bool answered, refused;
  struct http_client client;
};
void host_free(struct host *h);

typedef wasmtime_component_val_t value_t;
/* Sets *ret, if the function has a result. NULL: it worked; otherwise the call ends. */
typedef wasmtime_error_t *host_fn(struct host *h, const value_t *args, value_t *ret);
struct host_function {
  const char *interface, *name;
  host_fn *run;
  /* The arguments that it reads. n: a number or resource, N: a list of them, s: a string, b: bytes, B: a list of bytes, F: a list of pairs of a
   * string and bytes, e: a result, r: a result with a resource if it is ok, v: a variant with at most a string; oX: an option of X. */
  const char *takes;
};
/* A component declares the types of its imports itself, and wasmtime passes whatever it has declared. Call it after resources_resolve(). */
bool values_fit(const char *takes, const value_t *args, size_t count);
/* All end with an interface of NULL. */
extern const struct host_function host_system_functions[], host_http_functions[], host_outgoing_functions[];

/* The number of a new resource, or 0 when the call has too many. */
uint32_t resource_new(struct host *h, enum resource_kind kind);
struct resource *resource_at(struct host *h, uint32_t number);
void resource_drop(struct host *h, uint32_t number);
/* Replaces the resources in an argument by their numbers, which ends what the component has lent. */
wasmtime_error_t *resources_resolve(struct host *h, value_t *value);
/* The resource of an argument after that. NULL: none of that kind, and the call ends with *ret. */
struct resource *resource_of(struct host *h, const value_t *arg, enum resource_kind kind, uint32_t *number, wasmtime_error_t **ret);

wasmtime_error_t *value_resource(struct host *h, enum resource_kind kind, uint32_t number, value_t *ret);
/* A new resource as a value. *made (may be NULL) is it. */
wasmtime_error_t *value_new_resource(struct host *h, enum resource_kind kind, struct resource **made, value_t *ret);
/* The same for one that belongs to `transfer`, which may be NULL. */
wasmtime_error_t *value_new_part(struct host *h, enum resource_kind kind, struct http_transfer *transfer, struct resource **made, value_t *ret);
/* The body or stream of the resource `arg`, as a result: it can be had once. */
wasmtime_error_t *value_take_child(struct host *h, const value_t *arg, enum resource_kind of, enum resource_kind kind, value_t *ret);
/* Text that is not UTF-8 becomes "". */
void value_text(value_t *ret, const char *text, size_t len);
void value_bytes(value_t *ret, const uint8_t *bytes, size_t len);
void value_list(value_t *ret, uint8_t kind, size_t count); /* kind: list or tuple; its elements are to be set */
void value_number(value_t *ret, uint8_t kind, uint64_t number);
/* These take `payload`, which may be NULL. */
void value_result(value_t *ret, bool ok, value_t *payload);
void value_option(value_t *ret, value_t *payload);
void value_variant(value_t *ret, const char *name, value_t *payload);
/* Its entries are to be set, in the order of their names. */
wasmtime_component_valrecord_entry_t *value_record(value_t *ret, const char *const *names, size_t count);
/* Of wasi:http/types: `method`; `error-code` by the name of a case; result<_, error-code>, which is ok for NULL. */
void value_method(value_t *ret, const char *method);
void value_error_code(value_t *ret, const char *name);
void value_http_result(value_t *ret, const char *error);

/* Appends a list of bytes. Returns -1 when the buffer refuses it. */
int bytes_of(const value_t *list, struct buf *to);

#endif
