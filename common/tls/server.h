/* TLS 1.3 on accepted connections, by OpenSSL: a certificate with its key (tls_server), and the connections made under it (tls_stream).
 *
 * Of the API: no earlier version, no early data, no renegotiation (1.3 has none), no client certificates. Session tickets are on; their keys belong
 * to the tls_server, or to all of the process (tickets.h). The process ignores SIGPIPE. Ownership: a stream holds its server; the descriptor stays
 * the caller's. Threads: a tls_server may be shared (tls_server_ref); a stream is its thread's. */
#ifndef ORCA_COMMON_TLS_SERVER_H
#define ORCA_COMMON_TLS_SERVER_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "common/err.h"

struct tls_server;
struct tls_stream;

/* chain: the certificate first, as PEM; key: its own, as PEM. Copied. ERR_INVALID when they do not belong together. */
struct tls_server *tls_server_new(const char *chain_pem, size_t chain_len, const char *key_pem, size_t key_len, struct err *err);
/* For the sites of services: TLS 1.2 too, and the certificate that the client asks for by name (SNI). A client that names none, or one that is not
 * here, is refused in the handshake. */
struct tls_site {
  const char *const *names; /* lower case; "*.example.com" is for every name directly below */
  size_t name_count;
  const char *chain_pem, *key_pem;
  size_t chain_len, key_len;
  const char *client_ca_pem; /* clients need a certificate that it has signed; NULL: none */
};
/* before: an earlier one, whose unchanged certificates are not read again; NULL: none. Invalid certificates are skipped and counted in *skipped.
 * Returns NULL when memory runs out. */
struct tls_server *tls_server_of_sites(const struct tls_server *before, const struct tls_site *sites, size_t count, size_t *skipped, struct err *err);
bool tls_server_has(const struct tls_server *s, const char *name); /* of tls_server_of_sites(); lower case */

/* Of tls_server_of_sites(), once, before the server is used: answers the ACME challenge tls-alpn-01 for the name. */
int tls_server_answer_acme(struct tls_server *s, const char *name, const char *key_authorization, struct err *err);

struct tls_server *tls_server_ref(struct tls_server *s);
void tls_server_free(struct tls_server *s); /* accepts NULL; the last one ends it */

/* fd: connected, non-blocking. NULL when memory runs out. */
struct tls_stream *tls_stream_new(struct tls_server *s, int fd);
/* The client's side, for an instance in the private network: any certificate is accepted. fd may still be connecting; the first tls_write() makes the
 * handshake. name: for SNI; "": none. NULL when memory runs out. */
struct tls_stream *tls_stream_to_instance(int fd, const char *name);
const char *tls_server_name(const struct tls_stream *t); /* of SNI; "": none */
void tls_stream_free(struct tls_stream *t);              /* accepts NULL; does not close fd */

/* 1 done, 0 more must come (or go) first, -1 refused: *why says what the peer did, for the log; a static text. */
int tls_handshake(struct tls_stream *t, const char **why);

/* After the handshake: whether HTTP/2 was chosen, which servers of tls_server_of_sites() offer. */
bool tls_has_h2(const struct tls_stream *t);
/* The name whose client_ca_pem has signed the client's certificate, as the client wrote it; NULL: it has shown none. */
const char *tls_certified_for(const struct tls_stream *t);

/* As recv(2) and send(2): bytes, 0 for the peer's close_notify, -1 with errno: EAGAIN, or EIO when the connection is no more good. What tls_write()
 * did not take must be offered again, at the same place in the stream and not less of it. */
ssize_t tls_read(struct tls_stream *t, void *data, size_t len);
ssize_t tls_write(struct tls_stream *t, const void *data, size_t len);
/* After tls_read() has returned data: whether there will be more only after the socket's next event. */
bool tls_has_emptied_socket(const struct tls_stream *t);
/* Sends close_notify if the socket can take it. */
void tls_end(struct tls_stream *t);

#endif
