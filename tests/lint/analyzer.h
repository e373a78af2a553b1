/* clang-tidy includes this header in every file. It gives the static analyzer models of library functions. */
#ifndef ORCA_TESTS_LINT_ANALYZER_H
#define ORCA_TESTS_LINT_ANALYZER_H

/* A failed cmocka assertion does not return. */
static inline void _assert_true(unsigned long result, const char *, const char *, int) {
  if (!result)
    __builtin_trap();
}

#endif
