/* Lines of the request log on their way from a node's proxy to its agent, which forwards them: the files RUN_DIR/requests/NUMBER.
 *
 * The proxy appends to the file with the highest number, begins another when that is full, and keeps REQUEST_FILES_MAX. A line is "NS PROJECT/NAME
 * TEXT". A place is a log_mark: `ns` is the number of a file, `count` an offset in it. Threads: any; the functions block, on tmpfs. */
#ifndef ORCA_COMMON_LOGS_REQUEST_FILES_H
#define ORCA_COMMON_LOGS_REQUEST_FILES_H

#include "common/buf.h"
#include "common/err.h"
#include "common/logs/mark.h"

#define REQUEST_FILE_SIZE ((size_t)4 << 20)
#define REQUEST_FILES_MAX 4
#define REQUEST_READ_MAX ((size_t)64 << 10) /* longer than any line */

struct request_line {
  int64_t ns;
  char project[64], service[64];
  const uint8_t *text; /* borrowed */
  size_t len;
};

void request_files_add_line(struct buf *lines, int64_t ns, const char *service, const char *text, size_t len); /* text: with its line end */
/* now_ns: the wall clock, which numbers a new file. */
int request_files_append(const char *run_dir, const struct buf *lines, int64_t now_ns, struct err *err);

/* Appends whole lines from *place on to `lines`, at most REQUEST_READ_MAX bytes, and moves *place behind them. A zeroed place is the beginning.
 * Returns 1 when a file was removed before it was read to its end, else 0; -1: *err. */
int request_files_read(const char *run_dir, struct log_mark *place, struct buf *lines, struct err *err);
/* Parses the line at *at, skipping malformed ones, and moves *at behind it. false: there is none. */
bool request_files_next_line(const struct buf *lines, size_t *at, struct request_line *ret);

#endif
