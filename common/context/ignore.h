/* The rules of a `.dockerignore`, as Docker applies them: the last rule that matches a path or one of its folders decides.
 * Threads: none; one owner. */
#ifndef ORCA_COMMON_CONTEXT_IGNORE_H
#define ORCA_COMMON_CONTEXT_IGNORE_H

#include <stdbool.h>
#include <stddef.h>

#define IGNORE_FILE ".dockerignore" /* NAME.dockerignore beside the Dockerfile NAME takes its place */

struct ignore_rule {
  char *pattern; /* without ! and slashes at its ends */
  bool keeps;    /* !PATTERN */
};
struct ignore {
  struct ignore_rule *rules;
  size_t count;
};
void ignore_read(struct ignore *ignore, const char *text, size_t len);
/* path: relative to the context, without a slash at its ends. */
bool ignore_matches(const struct ignore *ignore, const char *path);
/* Whether ignore_matches() may say otherwise of something in the folder than of the folder itself. */
bool ignore_may_differ_below(const struct ignore *ignore, const char *folder);
void ignore_free(struct ignore *ignore);

/* Makes a path relative to the context, in place: takes out "." and empty parts, and resolves "..", which ends at the top. */
void context_path_clean(char *path);

#endif
