/* Turns text into a value of a spec, in which `${` would start a reference. Threads: a pure function. */
#ifndef ORCA_COMMON_SPEC_FORMATS_SPEC_LITERAL_H
#define ORCA_COMMON_SPEC_FORMATS_SPEC_LITERAL_H

/* Returns a copy with `$${` for each `${`. The caller frees it. */
char *spec_literal(const char *text);

#endif
