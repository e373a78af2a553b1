/* The body of a request, collected before an instance gets it: a socket that is first written, then read. The beginning is kept in a block, the rest
 * in a file without a name. Threads: a buffer belongs to one worker. */
#ifndef ORCA_PROXY_BODY_BUFFER_H
#define ORCA_PROXY_BODY_BUFFER_H

#include "orca-proxy/conn.h"

#define BODY_BUFFER_FILES_MAX (UINT64_C(2) << 30) /* bytes in the files of all workers */

struct body_buffer {
  struct sock sock; /* first; its descriptor is the file, or -1 */
  struct worker *w;
  struct block *block;
  uint64_t size, read;
  const char *fault; /* why a write has failed */
};

struct body_buffer *body_buffer_new(struct worker *w); /* NULL: no memory */
void body_buffer_free(struct body_buffer *b);          /* accepts NULL */

/* For sock.c. */
ssize_t body_buffer_write(struct sock *s, const struct iovec *iov, int count);
ssize_t body_buffer_read(struct sock *s, void *data, size_t len);

#endif
