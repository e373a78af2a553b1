#include "orca-agent/helpers/wasm/request_log.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define PENDING_MAX ((size_t)128 << 10) /* more than the log of one request */
#define TARGET_MAX 300                  /* characters of a request's path that are logged */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct buf pending = {.cap = PENDING_MAX};

/* With the lock held. When nobody reads the log, requests wait, as they do in programs that write it themselves. */
static void write_pending(void) {
  for (size_t done = 0; done < pending.len;) {
    ssize_t n = write(STDERR_FILENO, pending.data + done, pending.len - done);
    if (n < 0 && errno != EINTR)
      break; /* it was closed: there is nobody to be told */
    done += n > 0 ? (size_t)n : 0;
  }
  buf_reset(&pending);
}

static void add_quoted(struct buf *to, const char *text, size_t most) {
  buf_add_byte(to, '"');
  for (size_t i = 0; text[i] && i < most; i++) {
    if (text[i] == '"' || text[i] == '\\')
      buf_add_byte(to, '\\');
    buf_add_byte(to, (unsigned char)text[i] < ' ' || text[i] == 127 ? ' ' : (uint8_t)text[i]);
  }
  buf_add_byte(to, '"');
}

void request_log(const struct request_entry *entry, const struct wasm_call *call) {
  struct buf text = BUF_INIT(WASM_LOG_MAX + 4096);
  size_t path = strcspn(entry->target, "?"); /* queries may hold secrets */
  buf_add(&text, call->log.data, call->log.len);
  if (call->log.len && call->log.data[call->log.len - 1] != '\n')
    buf_add_byte(&text, '\n');
  buf_printf(&text, "level=%s request=%s path=", *entry->why ? "error" : "info", entry->method);
  add_quoted(&text, entry->target, path < TARGET_MAX ? path : TARGET_MAX);
  buf_printf(&text, " status=%d ms=%" PRId64 ".%03" PRId64, entry->status, entry->us / 1000, entry->us % 1000);
  if (*entry->why) {
    buf_add_str(&text, " error=");
    add_quoted(&text, entry->why, SIZE_MAX);
  }
  buf_add_byte(&text, '\n');
  pthread_mutex_lock(&lock);
  if (pending.len + text.len > PENDING_MAX)
    write_pending();
  buf_add(&pending, text.data, text.len);
  pthread_mutex_unlock(&lock);
  buf_free(&text);
}

void request_log_flush(void) {
  pthread_mutex_lock(&lock);
  write_pending();
  pthread_mutex_unlock(&lock);
}

void wasm_outcome_explain(const struct wasm_call *call, char *out, size_t size) {
  switch (call->outcome) {
  case WASM_OK:
    snprintf(out, size, "%s", "");
    break;
  case WASM_EXITED:
    snprintf(out, size, "exited with code %d", call->exit_code);
    break;
  case WASM_TRAPPED:
    snprintf(out, size, "%s", call->why);
    break;
  case WASM_TIMEOUT:
    snprintf(out, size, "timed out: see [service.wasm] timeout");
    break;
  case WASM_OUT_OF_FUEL:
    snprintf(out, size, "ran out of fuel: see [service.wasm] fuel");
    break;
  }
}
