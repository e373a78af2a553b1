/* Prefix and suffix tests. Threads: pure functions. */
#ifndef ORCA_COMMON_STRING_MATCH_H
#define ORCA_COMMON_STRING_MATCH_H

#include <stdbool.h>
#include <string.h>
#include <strings.h>

static inline bool starts_with(const char *text, const char *prefix) {
  return strncmp(text, prefix, strlen(prefix)) == 0;
}

static inline bool ends_with(const char *text, const char *suffix) {
  size_t len = strlen(text), suffix_len = strlen(suffix);
  return len >= suffix_len && strcmp(text + len - suffix_len, suffix) == 0;
}

static inline bool ends_with_no_case(const char *text, const char *suffix) {
  size_t len = strlen(text), suffix_len = strlen(suffix);
  return len >= suffix_len && strcasecmp(text + len - suffix_len, suffix) == 0;
}

#endif
