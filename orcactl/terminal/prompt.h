/* Reads secret input. Threads: none. */
#ifndef ORCA_ORCACTL_PROMPT_H
#define ORCA_ORCACTL_PROMPT_H

#include "common/buf.h"
#include "common/err.h"

/* Reads a line without echo if stdin is a terminal, after printing `prompt`; else all of stdin without one trailing newline. The caller wipes `to`.
 */
int prompt_hidden(const char *prompt, struct buf *to, struct err *err);
/* The same, but stdin loses its line end only if it is a single line of text, as from `echo`: keys and binary values need every byte. */
int prompt_value(const char *prompt, struct buf *to, struct err *err);

#endif
