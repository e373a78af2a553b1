#include "orca-agent/docker/image_ids.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/crypto/crypto.h"
#include "common/image_ref.h"
#include "common/json.h"

#define LINKS_MAX 256u
#define STEPS_MAX 3u /* from an index over another one and a manifest to a configuration */

struct image_link {
  char from[IMAGE_ID_SIZE], to[IMAGE_ID_SIZE];
  bool is_plain; /* `from` is a manifest that no reader can take for that of another configuration than `to` */
};

void image_ids_fini(struct image_ids *ids) {
  free(ids->links);
  *ids = (struct image_ids){0};
}

bool image_json_has_only(const json_t *object, const char *const *keys) {
  size_t known = 0;
  for (; *keys; keys++)
    known += json_object_get(object, *keys) != NULL;
  return json_is_object(object) && known == json_object_size(object);
}

void image_id_of(const void *content, size_t len, char out[IMAGE_ID_SIZE]) {
  uint8_t hash[32];
  crypto_sha256(content, len, hash);
  memcpy(out, "sha256:", sizeof "sha256:");
  crypto_hex(hash, sizeof hash, out + strlen(out));
}

static void add_link(struct image_ids *ids, const char *from, const json_t *descriptor, bool is_plain) {
  struct image_link link = {.is_plain = is_plain};
  const char *to = json_text(descriptor, "digest");
  if (!image_ref_is_id(to) || ids->count >= LINKS_MAX)
    return;
  memcpy(link.from, from, IMAGE_ID_SIZE);
  memcpy(link.to, to, IMAGE_ID_SIZE);
  ARRAY_PUSH(ids->links, ids->count, ids->size) = link;
}

void image_ids_add_blob(struct image_ids *ids, const char *content, size_t len) {
  char id[IMAGE_ID_SIZE];
  json_t *json = json_loadb(content, len, JSON_REJECT_DUPLICATES, NULL);
  if (!json)
    return;
  const json_t *config = json_object_get(json, "config");
  image_id_of(content, len, id);
  add_link(ids, id, config,
           image_json_has_only(json, (const char *const[]){"schemaVersion", "mediaType", "config", "layers", NULL}) &&
               image_json_has_only(config, (const char *const[]){"mediaType", "digest", "size", NULL}));
  json_each(manifest, json_object_get(json, "manifests")) add_link(ids, id, manifest, false);
  json_decref(json);
}

bool image_ids_contain(const struct image_ids *ids, const char *id) {
  for (size_t n = 0; n < ids->count; n++)
    if (strcmp(ids->links[n].from, id) == 0 || strcmp(ids->links[n].to, id) == 0)
      return true;
  return false;
}

static bool leads_to(const struct image_ids *ids, const char *from, const char *to) {
  unsigned char steps[LINKS_MAX] = {0}; /* after how many each link is reached; 0: not yet */
  for (size_t n = 0; n < ids->count; n++)
    steps[n] = strcmp(ids->links[n].from, from) == 0;
  for (unsigned char step = 1; step <= STEPS_MAX; step++)
    for (size_t n = 0; n < ids->count; n++) {
      if (steps[n] != step)
        continue;
      if (strcmp(ids->links[n].to, to) == 0)
        return true;
      for (size_t next = 0; next < ids->count; next++)
        if (!steps[next] && strcmp(ids->links[next].from, ids->links[n].to) == 0)
          steps[next] = step + 1;
    }
  return false;
}

/* What the wanted id leads to is a part of that image. The other way round the sender has written the manifest: it may add nothing but layers, which
 * containerd compares with the digests in the configuration. */
bool image_ids_match(const struct image_ids *ids, const char *wanted, const char *loaded) {
  for (size_t n = 0; n < ids->count; n++)
    if (ids->links[n].is_plain && strcmp(ids->links[n].from, loaded) == 0 && strcmp(ids->links[n].to, wanted) == 0)
      return true;
  return strcmp(wanted, loaded) == 0 || leads_to(ids, wanted, loaded);
}
