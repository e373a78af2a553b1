/* Shared by the files of HTTP/2; private to them. */
#ifndef ORCA_PROXY_H2_INTERNAL_H
#define ORCA_PROXY_H2_INTERNAL_H

#include "orca-proxy/h2/h2.h"
#include "orca-proxy/h2/h2_request.h"
#include "orca-proxy/h2/h2_wire.h"

struct h2_stream {
  struct client client; /* first */
  struct h2 *h2;
  int32_t id;
  struct h2_stream *next, *prev, *next_ready;
  bool is_ready; /* it is in h2.ready */
  bool closed;   /* for nghttp2 */
  bool to_head;  /* the request's method is HEAD */
  bool in_ended; /* the request is complete */
  struct block *in;
  size_t in_at, in_len;
  struct h2_body answer;
};

struct h2 {
  struct h2_wire wire;       /* first */
  struct client *client;     /* the connection */
  struct h2_request request; /* whose head is being read */
  struct h2_stream streams;  /* head of a ring */
  unsigned stream_count;
  struct h2_stream *ready, *last_ready; /* their requests begin once all that has arrived is read: it may have given them up */
  uint32_t begins;                      /* how many may */
  int64_t begins_ms;
  uint32_t cheap; /* frames that it may still send */
  int64_t cheap_ms;
  uint32_t taken;                    /* answers, since it has last sent such a frame */
  size_t body_bytes;                 /* of the last read */
  size_t held;                       /* bytes of answers that wait for the client */
  int64_t taken_ms;                  /* when the client has last taken some of an answer */
  uint8_t frame_head[9];             /* of the frame that arrives */
  size_t frame_head_len, frame_left; /* what has come of an incomplete one; bytes before the next one */
  int32_t newest_id, reset_id;       /* the highest stream that the client has begun; that the proxy has reset */
  struct h2 *next, *prev;
};

/* h2_stream.c */
struct h2_stream *h2_stream_new(struct h2 *h, int32_t id);
void h2_stream_free(struct h2_stream *st); /* ends its exchange */
/* Makes an exchange of the request that h->request holds. */
void h2_stream_prepare(struct h2_stream *st, bool ended);
bool h2_may_begin(struct h2 *h);                                            /* a ready one */
void h2_stream_begin_ready(struct h2 *h, int64_t end_us);                   /* at least one that may */
bool h2_stream_take(struct h2_stream *st, const uint8_t *data, size_t len); /* of the request's body; false: no memory */
void h2_stream_end_of_request(struct h2_stream *st);

#endif
