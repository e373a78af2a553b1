/* The answer of a model's server to POST /chat/completions, as it comes: with "stream": true events of pieces, else one object. Some servers do not
 * stream. Threads: none; no I/O. */
#ifndef ORCA_CHAT_ANSWER_H
#define ORCA_CHAT_ANSWER_H

#include <jansson.h>

#include "common/http/sse.h"

#define ANSWER_CALLS_MAX 16

struct answer_call {         /* a tool that the model wants */
  json_t *fields, *function; /* all that the server has sent of it and of its `function`, but for the index and the arguments */
  struct buf arguments;
};
struct answer {
  struct sse sse;
  struct buf raw, text; /* raw: what is no event stream */
  struct buf reasoning; /* `reasoning_content`, which its servers want back with the calls */
  size_t field_bytes;   /* of the calls' fields */
  struct answer_call calls[ANSWER_CALLS_MAX];
  size_t call_count;
  long long tokens; /* as the server counts them; 0: it does not say */
  char error[400];
  void (*on_text)(void *arg, const char *text);
  void *arg;
};

void answer_init(struct answer *answer, void (*on_text)(void *arg, const char *text), void *arg);
void answer_free(struct answer *answer);
/* False: it is too large, or the server reports an error. */
bool answer_feed(struct answer *answer, bool is_events, const char *data, size_t len);
/* {"message": what the next request repeats, "tokens": N}, or {"error": TEXT}. status: of HTTP. NULL: no memory. */
json_t *answer_end(struct answer *answer, long status);

#endif
