/* Reads a text of a JSON object. Threads: any. */
#ifndef ORCA_COMMON_JSON_TEXT_H
#define ORCA_COMMON_JSON_TEXT_H

#include <jansson.h>

/* Borrowed from the object. "" when the object is NULL, or the key is missing or no string. */
static inline const char *json_text(const json_t *object, const char *key) {
  const char *text = json_string_value(json_object_get(object, key));
  return text ? text : "";
}

#endif
