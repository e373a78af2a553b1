/* Finds the other services whose images a build uses. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/context/dockerfile.h"
#include "common/image_ref.h"
#include "common/spec/import/importer.h"

#define SERVICE_CONTEXT "service:"

static void add_base(const struct mapping *m, const struct tree_node *build, const char *image, const char *service, json_t *images) {
  const struct tree_node *base = tree_get(tree_get(m->im->root, "services"), service);
  const struct tree_node *base_build = tree_get(base, "build");
  if (base_build == build)
    return;

  if (!base_build || tree_get(base, "off") || sidecar_host(m->im, service) || !build_has_sources(m, base_build)) {
    note_changed(m, build, "build", say(m, "service %s is not built, so its image %s comes from the node or a registry", service, image),
                 "enable that service, with `scale: 0` if it should not run");
    return;
  }

  json_object_set_new(images, image, json_string(import_name(&m->im->tree, service)));
}

/* Compose names an image PROJECT-SERVICE by default. */
static void add_by_image_name(const struct mapping *m, const struct tree_node *build, const char *image, json_t *images) {
  const char *own = tree_get_text(m->service, "image");
  if (own && image_ref_same(own, image))
    return;

  tree_each(e, tree_get(m->im->root, "services")) {
    if (!tree_get(e->value, "build") || json_object_get(images, image))
      continue;

    const char *name = tree_get_text(e->value, "image");
    AUTO_FREE char *default_name = xasprintf("%s-%s", m->im->there, e->key);
    if (image_ref_same(name ? name : default_name, image))
      add_base(m, build, image, e->key, images);
  }
}

static void add_contexts(struct mapping *m, const struct tree_node *build, json_t *images) {
  bool all_are_services = true;
  tree_each(e, tree_get(build, "additional_contexts")) {
    const char *source = tree_text(e->value);
    if (source && strncmp(source, SERVICE_CONTEXT, strlen(SERVICE_CONTEXT)) == 0)
      add_base(m, build, e->key, source + strlen(SERVICE_CONTEXT), images);
    else
      all_are_services = false;
  }

  if (all_are_services)
    take(m, build, "additional_contexts");
}

void map_base_images(struct mapping *m, const struct tree_node *build, const char *dockerfile) {
  AUTO_JSON json_t *images = json_object();
  add_contexts(m, build, images);

  /* The build reports a Dockerfile that cannot be read. */
  AUTO_BUF struct buf text = BUF_INIT(DOCKERFILE_MAX);
  const char *inline_text = tree_get_text(build, "dockerfile_inline");
  if (inline_text)
    buf_add_str(&text, inline_text);
  else if (dockerfile && file_source_read_text(m->im->compose.input->source, dockerfile, &text, NULL) < 0)
    buf_reset(&text);

  const json_t *args = json_object_get(json_object_get(m->out, "build"), "args");
  AUTO(dockerfile_images_free) struct dockerfile_images found = dockerfile_images_find(buf_str(&text), text.len, args);
  for (size_t i = 0; i < found.count && i < DOCKERFILE_IMAGES_MAX; i++)
    add_by_image_name(m, build, found.list[i].name, images);

  put_in(m, "build", "images", json_object_size(images) ? TAKE(images) : NULL);
}
