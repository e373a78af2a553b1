#include "orca-apiserver/handlers/accounts/body_fields.h"

#include <string.h>

int body_fields_check(json_t *body, const struct body_field *fields, struct err *err) {
  static const char *const types[] = {
      [JSON_OBJECT] = "an object", [JSON_ARRAY] = "a list", [JSON_STRING] = "a string", [JSON_INTEGER] = "an integer", [JSON_TRUE] = "true or false"};

  const char *key;
  json_t *value;
  json_object_foreach(body, key, value) {
    const struct body_field *field = fields;
    while (field->key && strcmp(field->key, key) != 0)
      field++;

    if (!field->key)
      return err_set(err, ERR_INVALID, "%.40s: unknown key: see /api/v1/openapi.json", key);
    if (field->type != (json_is_boolean(value) ? JSON_TRUE : json_typeof(value)))
      return err_set(err, ERR_INVALID, "%s: must be %s", key, types[field->type]);
  }

  for (const struct body_field *field = fields; field->key; field++)
    if (field->required && !json_object_get(body, field->key))
      return err_set(err, ERR_INVALID, "%s: is missing", field->key);
  return 0;
}
