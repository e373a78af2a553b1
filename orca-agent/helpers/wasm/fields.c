#include "orca-agent/helpers/wasm/fields.h"

#include <string.h>

/* Fields that have reached their limit end with a part of an entry. */
bool fields_next(const struct buf *fields, size_t *at, struct field *ret) {
  const uint8_t *name_end = *at < fields->len ? memchr(fields->data + *at, 0, fields->len - *at) : NULL;
  const uint8_t *end = name_end ? memchr(name_end + 1, 0, fields->len - (size_t)(name_end + 1 - fields->data)) : NULL;
  if (!end)
    return false;
  *ret = (struct field){(const char *)fields->data + *at, (const char *)name_end + 1};
  *at = (size_t)(end + 1 - fields->data);
  return true;
}

const char *fields_find(const struct buf *fields, const char *name) {
  struct field f;
  for (size_t at = 0; fields_next(fields, &at, &f);)
    if (strcmp(f.name, name) == 0)
      return f.value;
  return NULL;
}

bool is_http_token(const char *text, size_t len) {
  static const char allowed[] = "!#$%&'*+-.^_`|~0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
  for (size_t i = 0; i < len; i++)
    if (!text[i] || !strchr(allowed, text[i]))
      return false;
  return len > 0;
}

int fields_add(struct buf *fields, const char *name, size_t name_len, const char *value, size_t value_len) {
  if (!is_http_token(name, name_len))
    return -1;
  for (size_t i = 0; i < value_len; i++)
    if (!value[i] || value[i] == '\r' || value[i] == '\n')
      return -1;
  for (size_t i = 0; i < name_len; i++)
    buf_add_byte(fields, (uint8_t)(name[i] >= 'A' && name[i] <= 'Z' ? name[i] | 32 : name[i]));
  buf_add_byte(fields, 0);
  buf_add(fields, value, value_len);
  buf_add_byte(fields, 0);
  return buf_failed(fields) ? -1 : 0;
}
