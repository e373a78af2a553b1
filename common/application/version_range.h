/* Selects a runtime version for a range in the syntax of npm (`^20 || >=22.1`), PEP 440 (`>=3.10,<3.13`) or Poetry. Threads: pure functions. */
#ifndef ORCA_COMMON_APPLICATION_VERSION_RANGE_H
#define ORCA_COMMON_APPLICATION_VERSION_RANGE_H

#include <stdbool.h>

#define VERSION_TEXT_MAX 24

/* Returns whether the text is one to three numbers with dots between them, which fit VERSION_TEXT_MAX. */
bool version_is_plain(const char *text);

/* Writes the first of `preferred` (which ends with NULL) that is in the range, or else the first version that the range itself names and includes.
 * A version such as "22" stands for its latest release. Returns false if the range is invalid or has no such version. */
bool version_range_select(const char *range, const char *const *preferred, char out[VERSION_TEXT_MAX]);

#endif
