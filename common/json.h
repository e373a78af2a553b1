/* Shorthands for jansson. A missing object or member, or one of another type, reads as empty. Threads: pure functions. */
#ifndef ORCA_COMMON_JSON_H
#define ORCA_COMMON_JSON_H

#include <jansson.h>
#include <stdbool.h>

static inline const char *json_text_or_null(const json_t *object, const char *key) {
  return json_string_value(json_object_get(object, key));
}

static inline const char *json_text(const json_t *object, const char *key) {
  const char *text = json_text_or_null(object, key);
  return text ? text : "";
}

/* A string's own text. */
static inline const char *json_as_text(const json_t *string) {
  return json_is_string(string) ? json_string_value(string) : "";
}

static inline json_int_t json_int(const json_t *object, const char *key) {
  return json_integer_value(json_object_get(object, key));
}

static inline bool json_flag(const json_t *object, const char *key) {
  return json_is_true(json_object_get(object, key));
}

/* A new array. NULL when a text is not UTF-8. */
static inline json_t *json_strings(char *const *list, size_t count) {
  json_t *array = json_array();
  for (size_t n = 0; n < count; n++)
    if (json_array_append_new(array, json_string(list[n])) < 0) {
      json_decref(array);
      return NULL;
    }
  return array;
}

/* Like json_array_foreach(), but declares the item itself. The outer loop runs once, to declare the index. */
#define json_each(item, array)                                                                                                                       \
  for (size_t item##_at = 0, item##_once = 1; item##_once; item##_once = 0)                                                                          \
    for (json_t * item; (item = json_array_get(array, item##_at)); item##_at++)

#endif
