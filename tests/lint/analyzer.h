/* Included before every file that clang-tidy checks, to describe what its analyzer cannot see. */
#ifndef ORCA_TESTS_LINT_ANALYZER_H
#define ORCA_TESTS_LINT_ANALYZER_H

/* The analyzer recognizes only the earlier form of va_start. */
#define __builtin_c23_va_start __builtin_va_start

/* A failed cmocka assertion does not return. */
static inline void _assert_true(unsigned long result, const char *, const char *, int) {
  if (!result)
    __builtin_trap();
}

#endif
