/* Renders the files in templates/, which use a subset of Mustache.
 *
 *   {{name}}                  the value, which is not expanded again. A line that only has an empty value is dropped
 *   {{#name}} … {{/name}}     the lines between them, if the value is not empty. Each tag has its own line
 *   {{^name}} … {{/name}}     the lines between them, if it is empty
 *
 * Templates are trusted. The caller must validate or quote the values. Threads: pure functions. */
#ifndef ORCA_COMMON_APPLICATION_DOCKERFILE_TEMPLATE_H
#define ORCA_COMMON_APPLICATION_DOCKERFILE_TEMPLATE_H

#include <jansson.h>

#include "common/buf.h"

/* values: an object of strings, in which a missing name is empty. Check the result with buf_failed(). */
void dockerfile_template_render(const char *template, const json_t *values, struct buf *to);

#endif
