/* Helpers for protobuf-c: checked unpacking of untrusted input, and macros for optional fields.
 * Threads: pure functions. */
#ifndef ORCA_COMMON_BUS_PB_H
#define ORCA_COMMON_BUS_PB_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>

#include "common/buf.h"
#include "common/err.h"

/* Sets an optional scalar field: PB_SET(&spec, port, 80) is spec.has_port = 1, spec.port = 80. */
#define PB_SET(msg, field, value) ((msg)->has_##field = 1, (msg)->field = (value))
/* The field, or a default when it is absent. */
#define PB_GET(msg, field, otherwise) ((msg)->has_##field ? (msg)->field : (otherwise))
/* A string field that is never NULL. */
#define PB_STR(s) ((s) ? (s) : "")

/* Unpacks a message from a peer or a disk: NULL and *err when it is malformed, when any string in it is not UTF-8 or holds a NUL,
 * when it nests deeper than 32, when a field that is not repeated comes twice, or when it would take more than 48 MiB unpacked. The caller frees with
 * protobuf_c_message_free_unpacked(). */
ProtobufCMessage *pb_unpack(const ProtobufCMessageDescriptor *desc, const uint8_t *data, size_t len, struct err *err);

/* Appends the packed message. Returns -1 when the buffer is full or memory runs out. */
int pb_pack(const ProtobufCMessage *msg, struct buf *to);

/* An empty message of this type, and its release with all that it points to. pb_free() accepts NULL. */
void *pb_new(const ProtobufCMessageDescriptor *desc) __attribute__((returns_nonnull));
void pb_free(void *msg);
/* Messages have no const fields: for what a message only borrows until it is packed. */
#define PB_BORROW(p) ((void *)(uintptr_t)(p))

/* A deep copy (by packing), unknown fields included. Never NULL. */
ProtobufCMessage *pb_clone(const ProtobufCMessage *msg);
/* Equal as packed bytes, unknown fields included. NULLs are equal to each other only. */
bool pb_equal(const ProtobufCMessage *a, const ProtobufCMessage *b);

bool pb_utf8_valid(const char *s, size_t len);
/* Makes a text valid UTF-8 in place: removes a truncated character at the end, replaces other invalid bytes with '?'. Use it for truncated texts and
 * texts from outside: pb_unpack() refuses a message with an invalid one. */
void pb_make_utf8(char *text);

#endif
