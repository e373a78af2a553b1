/* Formats the lines and notes of a log response, as plain text or as server-sent events. Threads: one owner. */
#ifndef ORCA_APISERVER_LOG_WRITER_H
#define ORCA_APISERVER_LOG_WRITER_H

#include <stdbool.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/spec/ids.h"

#define LOG_END_MISSING "the last lines may be missing: they could not be read before the container was removed"

struct log_writer {
  bool events, timestamps;
  const void *partial; /* plain text: the source whose line is incomplete; NULL: none */
  bool partial_err;    /* that line is of stderr */
};

enum log_note { LOG_NOTE_STATE, LOG_NOTE_LINES_MISSING };

struct log_notice { /* a note of a history search */
  const char *kind;
  char instance[INSTANCE_ID_MAX], node[64], text[320];
};

void log_writer_notice(struct log_writer *w, struct buf *out, const struct log_notice *notice);
/* Writes a note, such as a lost connection, which would otherwise look like an idle log. */
void log_writer_note(struct log_writer *w, struct buf *out, enum log_note kind, const char *instance, const char *text);
/* Writes a line, or a part of one, as plain text. Consecutive parts with the same `source` (any pointer but NULL) and stream are joined. */
void log_writer_text(struct log_writer *w, struct buf *out, const void *source, int64_t ns, bool err, const uint8_t *text, size_t len, bool partial);
/* Terminates an incomplete line of plain text, if there is one. */
void log_writer_end_line(struct log_writer *w, struct buf *out);

/* Writes a line, or a part of one, as JSON for an event; any bytes are allowed. */
void log_line_json(struct buf *out, const char *instance, int64_t ns, bool err, const uint8_t *text, size_t len, bool partial);

#endif
