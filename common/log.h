/* Logging: one event a line, key=value, to stderr (journald adds time and host; outside of systemd a time is put first).
 *
 *   log_info("started", "instance", id, "ms", log_u64(ms));   →   level=info instance=shop/api.3 msg="started" ms=212
 *
 * Fields are pairs of strings, NULL-terminated by the macro; values are quoted when they need it, control
 * characters escaped. Only daemons log: libraries return errors. Never pass a secret. Repeated warnings and errors are folded
 * (log_fold.h): `repeated=N` stands for N further copies of a line.
 * Threads: any; one line is one write(2). */
#ifndef ORCA_COMMON_LOG_H
#define ORCA_COMMON_LOG_H

#include <stdint.h>

enum log_level { LOG_LEVEL_TRACE, LOG_LEVEL_DEBUG, LOG_LEVEL_INFO, LOG_LEVEL_WARN, LOG_LEVEL_ERROR };

/* Fields that stand on every line, e.g. log_init("agent", "n2"). The strings are borrowed for the process's life. */
void log_init(const char *daemon, const char *node);
/* Fixes the level (option -v): log_follow_level() does not change it any more. */
void log_pin_level(enum log_level level);
/* Sets the level from [cluster] log_level; call it whenever that is received. "" is the default, info. Unknown values are ignored. */
void log_follow_level(const char *text);
int log_level_from_text(const char *text, enum log_level *ret); /* -1 when unknown */
int log_enabled(enum log_level level);

/* Keys and values alternate; the last argument is NULL. A NULL value leaves its pair out. */
void log_event(enum log_level level, const char *msg, ...) __attribute__((sentinel));

#define log_debug(...) log_at(LOG_LEVEL_DEBUG, __VA_ARGS__)
#define log_info(...) log_at(LOG_LEVEL_INFO, __VA_ARGS__)
#define log_warn(...) log_at(LOG_LEVEL_WARN, __VA_ARGS__)
#define log_error(...) log_at(LOG_LEVEL_ERROR, __VA_ARGS__)
#define log_at(level, ...)                                                                                                                           \
  do {                                                                                                                                               \
    if (log_enabled(level))                                                                                                                          \
      log_event((level), __VA_ARGS__, NULL);                                                                                                         \
  } while (0)

/* Convert numbers to text in one of 16 rotating buffers per thread: valid within one log call. */
const char *log_u64(uint64_t v);
const char *log_i64(int64_t v);

#endif
