/* Folds repeated log lines. The first LOG_FOLD_BURST copies of a line are written; further ones are counted, and reported once per window for as long
 * as the line keeps recurring. Threads: one owner. No clock and no I/O. */
#ifndef ORCA_COMMON_LOG_FOLD_H
#define ORCA_COMMON_LOG_FOLD_H

#include <stdbool.h>
#include <stdint.h>

#define LOG_FOLD_BURST 3u
#define LOG_FOLD_WINDOW_S 60
#define LOG_FOLD_LINES 16u
#define LOG_FOLD_TEXT 512u /* longer lines are never folded */

struct log_fold { /* starts as zeroes */
  struct log_fold_line {
    char text[LOG_FOLD_TEXT]; /* "": unused */
    int64_t since_s;
    uint64_t written, suppressed;
  } lines[LOG_FOLD_LINES];
};

/* Returns whether the line is to be written. */
bool log_fold_admit(struct log_fold *fold, const char *text, int64_t now_s);

/* Calls `report` for each line with suppressed copies whose window has ended. Call it before log_fold_admit(). */
void log_fold_expire(struct log_fold *fold, int64_t now_s, void (*report)(const char *text, uint64_t suppressed));

#endif
