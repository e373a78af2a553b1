/* "Did you mean". Threads: pure function. */
#ifndef ORCA_COMMON_NEAREST_H
#define ORCA_COMMON_NEAREST_H

#include <stddef.h>

/* The nearest of the names, near enough to be meant; NULL when none is. `name` returns NULL after the last one. */
const char *nearest_word(const char *text, const char *(*name)(const void *list, size_t i), const void *list);

#endif
