#include "common/image_config.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/image_ref.h"
#include "common/json.h"

/* Go matches keys in any case, and takes some letters outside of ASCII for s and k. */
static bool has_only_spelling(json_t *object, const char *name) {
  const char *key;
  json_t *value;
  json_object_foreach(object, key, value) {
    for (const char *at = key; *at; at++)
      if ((unsigned char)*at >= 0x80)
        return false;
    if (strcasecmp(key, name) == 0 && strcmp(key, name) != 0)
      return false;
  }
  return true;
}

static int read_layers(json_t *json, struct image_config *ret, struct err *err) {
  json_t *rootfs = json_object_get(json, "rootfs"), *layers = json_object_get(rootfs, "diff_ids");
  if (!has_only_spelling(json, "rootfs") || !has_only_spelling(rootfs, "diff_ids"))
    return err_set(err, ERR_INVALID, "the image configuration has an ambiguous layer list");
  if (!json_array_size(layers) || json_array_size(layers) > IMAGE_LAYERS_MAX)
    return err_set(err, ERR_INVALID, "an image must have 1 to %u layers", IMAGE_LAYERS_MAX);
  json_each(layer, layers) {
    if (json_string_length(layer) != sizeof *ret->layers - 1 || !image_ref_is_id(json_as_text(layer)))
      return err_set(err, ERR_INVALID, "the image configuration has a layer digest that is not SHA-256");
    memcpy(ret->layers[ret->layer_count++], json_as_text(layer), sizeof *ret->layers);
  }
  return 0;
}

static int read_platform(const json_t *json, struct image_config *ret, struct err *err) {
  const char *architecture = json_text(json, "architecture");
  size_t len = strspn(architecture, "abcdefghijklmnopqrstuvwxyz0123456789_");
  if (strcmp(json_text(json, "os"), "linux") != 0)
    return err_set(err, ERR_INVALID, "the image is not for Linux");
  if (!len || architecture[len] || len >= sizeof ret->architecture)
    return err_set(err, ERR_INVALID, "the image configuration does not specify an architecture");
  memcpy(ret->architecture, architecture, len + 1);
  return 0;
}

int image_config_parse(const char *text, size_t len, struct image_config *ret, struct err *err) {
  json_t *json = len <= IMAGE_CONFIG_MAX ? json_loadb(text, len, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, NULL) : NULL;
  ret->layer_count = 0;
  int rc = json_is_object(json) ? read_platform(json, ret, err)
                                : err_set(err, ERR_INVALID, "the image configuration must be a JSON object of at most 1 MiB with unique keys");
  if (rc == 0)
    rc = read_layers(json, ret, err);
  json_decref(json);
  return rc;
}
