/* What word processors and chat programs put in place of the character that was typed. Threads: pure function. */
#ifndef ORCA_COMMON_LOOKALIKE_H
#define ORCA_COMMON_LOOKALIKE_H

/* What stands at `at`, and what to write instead: "a no-break space (U+00A0): write a plain one". NULL: nothing of that kind. */
const char *lookalike_describe(const char *at, const char *end);

#endif
