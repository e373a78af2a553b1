/* `image`, `pull_policy` and `build`. */
#include <string.h>

#include "common/json.h"
#include "common/spec/import/importer.h"

/* https://HOST/REPOSITORY.git#BRANCH:FOLDER */
static void put_repository(struct mapping *m, const char *url) {
  size_t len = strcspn(url, "#"), branch = url[len] ? strcspn(url + len + 1, ":") : 0;
  put_in(m, "build", "repo", json_sprintf("%s%.*s", strncmp(url, "github.com/", 11) == 0 ? "https://" : "", (int)len, url));
  if (branch)
    put_in(m, "build", "branch", json_stringn(url + len + 1, branch));
  else
    note_changed(m, m->at, "build", "the branch `main` is built", "to build another branch, append #BRANCH to the URL");
  if (url[len] && url[len + 1 + branch] && url[len + 2 + branch])
    put_in(m, "build", "context", json_string(url + len + 2 + branch));
}

/* The folder that is sent must have the context and the Dockerfile: the project's own, or one above it. */
static void put_folder(struct mapping *m, const char *context, const char *dockerfile) {
  const struct file_source *source = m->im->compose.input->source;
  struct tree *tree = &m->im->tree;
  const char *file = tree_take(tree, path_join(context, dockerfile)), *top = ".";
  if (!path_below(top, context) || !path_below(top, file)) {
    struct file_facts facts;
    char *located = source->locate && source->describe(source, file, &facts, NULL) == 0 ? source->locate(source, ".") : NULL;
    if (!located) {
      note_refused(m, m->at, "build", "the build files are outside the project directory",
                   "move them into the project, or set `context` to their repository URL");
      return;
    }
    const char *project = tree_take(tree, located);
    top = context = tree_take(tree, path_join(project, context));
    file = tree_take(tree, path_join(project, file));
    while (!path_below(top, file))
      top = tree_take(tree, path_join(top, ".."));
  }
  const char *below = path_below(top, context);
  put_in(m, "build", "context", json_string(*below ? below : "."));
  if (*dockerfile == '/' && path_below(context, file))
    put_in(m, "build", "dockerfile", json_string(path_below(context, file)));
  json_object_set_new(m->im->out->builds, m->name, json_string(top));
}

static void map_build(struct mapping *m, const struct tree_node *build) {
  const char *dockerfile = take_text(m, build, "dockerfile"), *text;
  if (dockerfile && strcmp(dockerfile = tree_take(&m->im->tree, path_join(".", dockerfile)), "Dockerfile") != 0)
    put_in(m, "build", "dockerfile", json_string(dockerfile));
  const char *context = take_text(m, build, "context");
  context = context ? context : ".";
  bool is_remote = strstr(context, "://") || strncmp(context, "git@", 4) == 0 || strncmp(context, "github.com/", 11) == 0;
  if (is_remote)
    put_repository(m, context);
  else
    put_folder(m, context, dockerfile ? dockerfile : "Dockerfile");
  if ((text = take_text(m, build, "dockerfile_inline")))
    put_in(m, "build", "dockerfile_inline", json_string(text));
  if ((text = take_text(m, build, "target")))
    put_in(m, "build", "target", json_string(text));
  json_t *args = json_object(), *secrets = json_array();
  tree_each(e, take(m, build, "args")) if (tree_text(e->value)) json_object_set_new(args, e->key, plain_text(m, e->value, "build.args"));
  put_in(m, "build", "args", json_object_size(args) ? json_incref(args) : NULL);
  tree_each(e, take(m, build, "secrets")) {
    const char *id, *name = keep_secret_file(m, e->value, &id);
    if (name && strcmp(name, id) == 0)
      json_array_append_new(secrets, json_string(name));
    else if (name)
      note_refused(m, e->value, "build.secrets", say(m, "another secret is already named %s", id), "use a different `target`");
  }
  put_in(m, "build", "secrets", json_array_size(secrets) ? json_incref(secrets) : NULL);
  json_decref(args);
  json_decref(secrets);
  map_base_images(m, build, is_remote ? NULL : tree_take(&m->im->tree, path_join(context, dockerfile ? dockerfile : "Dockerfile")));
  take_all(m, build, "cache_from cache_to provenance sbom"); /* the image is the same without them */
}

/* The service that builds the image which this one only names. NULL: none does. */
static const struct tree_node *builder_of(const struct mapping *m, const char *image) {
  tree_each(e, tree_get(m->im->root, "services")) {
    const char *built = tree_get(e->value, "build") ? tree_get_text(e->value, "image") : NULL;
    if (built && strcmp(built, image) == 0 && !tree_get(e->value, "off"))
      return e->value;
  }
  return NULL;
}

static void map_pull(struct mapping *m, bool is_built) {
  const char *policy = take_text(m, m->service, "pull_policy");
  if (!policy || is_built || strcmp(policy, "build") == 0)
    return;
  if (strcmp(policy, "always") == 0 || strcmp(policy, "never") == 0) {
    put(m, "pull", json_string(policy));
  } else if (strcmp(policy, "missing") == 0 || strcmp(policy, "if_not_present") == 0) {
    put(m, "pull", json_string("if-absent"));
  } else {
    put(m, "pull", json_string("always"));
    take(m, m->service, "pull_refresh_after");
    note_changed(m, m->at, "pull_policy", "the image is pulled at every deploy", "use [service.update] to check for new versions between deploys");
  }
}

bool build_has_sources(const struct mapping *m, const struct tree_node *build) {
  const char *context = tree_get_text(build, "context"), *dockerfile = tree_get_text(build, "dockerfile");
  return !context || strchr(context, ':') || tree_get(build, "dockerfile_inline") ||
         file_source_kind(m->im->compose.input->source, tree_take(&m->im->tree, path_join(context, dockerfile ? dockerfile : "Dockerfile")));
}

void map_image(struct mapping *m) {
  const struct tree_node *build = take(m, m->service, "build"), *image = take(m, m->service, "image");
  bool named = tree_text(image) && (*image->text || image->uses);
  if (named && !build)
    build = tree_get(builder_of(m, image->text), "build");
  /* With both keys, Compose builds only what it cannot pull. Files that come without their sources rely on that. */
  bool has_sources = build_has_sources(m, build);
  if (build && named && (!has_sources || sidecar_host(m->im, m->there))) {
    note_changed(m, build, "build",
                 has_sources ? "sidecars cannot be built, so the image is pulled" : "the Dockerfile does not exist, so the image is pulled",
                 "remove `build` if this is intended");
    tree_each(e, build) e->taken = true;
    build = NULL;
  }
  m->at = image;
  if (build)
    map_build(m, build);
  else if (named)
    put(m, "image", plain_text(m, image, "image"));
  map_pull(m, build);
}
