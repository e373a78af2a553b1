/* HTTP/2 on the connections of clients (RFC 9113), by nghttp2. Each stream is a `struct client` of its own, whose socket is not a descriptor: an
 * exchange reads the body of its request from it and writes an HTTP/1.1 answer into it, which becomes frames. So exchanges know nothing of HTTP/2.
 *
 * Flow control goes from end to end: what an instance has not taken is not acknowledged to the client, and an answer that the client does not take
 * stops being read. Output is written once for each round of events. Threads: all of it belongs to one worker. */
#ifndef ORCA_PROXY_H2_H
#define ORCA_PROXY_H2_H

#include "orca-proxy/conn.h"

#define H2_STREAMS_MAX 128u   /* at once, of a connection */
#define H2_STREAMS_SCARCE 16u /* likewise, while most blocks are in use */
#define H2_WINDOW 98304       /* bytes of a request's body on their way; they fit into a block */
#define H2_CHEAP_BURST 1000u  /* frames that cost the client nothing: resets, pings, settings, empty ones */
#define H2_RESETS_BURST 200u  /* requests that a client gives up, each of which may cost an instance a connection */
#define H2_RESETS_RATE 20u    /* further ones in a second */
#define H2_CHEAP_RATE 100u    /* further ones in a second */
#define H2_TURN_US 50         /* for reading frames and passing on requests, so that other connections get their turn */
#define H2_TRUSTED 200u       /* answers that a client has taken, and behaved well: its turns are ten times as long, which saves system calls */
#define H2_BEGINS 16u         /* requests passed on at once, and in each H2_BEGINS_MS; further ones when as many answers have been taken */
#define H2_BEGINS_MS 10
#define H2_FRAMES_READ 1024u  /* bytes of one read, unless they are a body's: some ten requests */
#define H2_SENDS 1u           /* likewise: of 64 KiB of answers */
#define H2_HELD_MAX 524288u   /* bytes of answers that wait for a client; beyond it their instances wait, too */
#define H2_STREAM_HELD 32768u /* likewise, of one stream */
#define H2_TAKE_MS 100        /* in which a client takes some of its answers, while most blocks are in use */

/* Takes over a client that has chosen HTTP/2. false: no memory; the client is closed. */
bool h2_begin(struct worker *w, struct client *c);
/* Handles bytes that were read from the connection. false: the client is closed. */
bool h2_take(struct worker *w, struct client *c, const uint8_t *data, size_t len);
void h2_run(struct worker *w, struct client *c);     /* the connection can be read or written */
void h2_timeout(struct worker *w, struct client *c); /* it was idle */
void h2_close(struct worker *w, struct client *c);   /* ends all streams; for client_close() */
/* While most blocks are in use: closes the connection whose answers have waited longest for their client. */
void h2_make_room(struct worker *w);
void h2_drain(struct worker *w); /* asks all clients to use new connections */
void h2_flush(struct worker *w); /* sends what has come up in this round */

/* Of streams: for sock.c and client.c. */
ssize_t h2_read(struct sock *s, void *data, size_t len);
ssize_t h2_write(struct sock *s, const struct iovec *iov, int count);
void h2_end(struct sock *s);
void h2_stream_done(struct worker *w, struct client *c); /* its exchange has ended */
void h2_stream_timeout(struct worker *w, struct client *c);

#endif
