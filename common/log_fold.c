#include "common/log_fold.h"

#include <string.h>

/* A line with suppressed copies keeps its place until they are reported. NULL: all have some. */
static struct log_fold_line *replaceable_line(struct log_fold *fold) {
  struct log_fold_line *oldest = NULL;
  for (struct log_fold_line *line = fold->lines; line < fold->lines + LOG_FOLD_LINES; line++) {
    if (!*line->text)
      return line;
    if (!line->suppressed && (!oldest || line->since_s < oldest->since_s))
      oldest = line;
  }
  return oldest;
}

bool log_fold_admit(struct log_fold *fold, const char *text, int64_t now_s) {
  size_t len = strlen(text);
  if (!len || len >= LOG_FOLD_TEXT)
    return true;

  for (struct log_fold_line *line = fold->lines; line < fold->lines + LOG_FOLD_LINES; line++) {
    if (strcmp(line->text, text) != 0)
      continue;

    bool admitted = line->written < LOG_FOLD_BURST;
    line->written += admitted;
    line->suppressed += !admitted;
    return admitted;
  }

  struct log_fold_line *line = replaceable_line(fold);
  if (line) {
    *line = (struct log_fold_line){.since_s = now_s, .written = 1};
    memcpy(line->text, text, len + 1);
  }
  return true;
}

void log_fold_expire(struct log_fold *fold, int64_t now_s, void (*report)(const char *text, uint64_t suppressed)) {
  for (struct log_fold_line *line = fold->lines; line < fold->lines + LOG_FOLD_LINES; line++) {
    if (!*line->text || now_s - line->since_s < LOG_FOLD_WINDOW_S)
      continue;

    if (line->suppressed)
      report(line->text, line->suppressed);

    /* After a quiet window, the next copy is news again. */
    if (!line->suppressed || now_s - line->since_s >= 2 * LOG_FOLD_WINDOW_S)
      *line->text = 0;
    line->since_s = now_s;
    line->suppressed = 0;
  }
}
