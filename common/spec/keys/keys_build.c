/* Keys of service.toml: [service.build], and of cluster.toml: [build]. */

#include <string.h>

#include "common/bus/pb.h"
#include "common/context/builder.h"
#include "common/image_ref.h"
#include "common/spec/keys/service_key.h"

#define INLINE_MAX ((size_t)64 << 10)

static const char *check_context(const char *path) {
  return strcmp(path, ".") == 0 || strcmp(path, "./") == 0 || !spec_check_infra_file(path) ? NULL
                                                                                           : "must be a directory in the repository, like `web`";
}

static const char *skip_parents(const char *path, size_t *ret_count) {
  for (*ret_count = 0; strncmp(path, "./", 2) == 0 || strncmp(path, "../", 3) == 0; path = strchr(path, '/') + 1)
    *ret_count += path[1] == '.';
  return path;
}

static const char *check_dockerfile(const char *path) {
  size_t parents;
  return spec_check_infra_file(skip_parents(path, &parents)) ? "must be a file relative to `context`, like `docker/Dockerfile` or `../Dockerfile`"
                                                             : NULL;
}

static const char *check_inline(const char *text) {
  return !*text ? "must not be empty" : strlen(text) > INLINE_MAX ? "must not be longer than 64 KiB" : NULL;
}

static const char *check_builder(const char *text) {
  return builder_is(text, BUILDER_GENERATED) || builder_is(text, BUILDER_NIXPACKS) ? NULL : "must be `generated` or `nixpacks`";
}

static size_t depth_of(const char *folder) {
  size_t depth = 0;
  for (const char *at = folder; *at; at += strspn(at, "/")) {
    size_t len = strcspn(at, "/");
    depth += len > 1 || *at != '.';
    at += len;
  }
  return depth;
}

static void finish_keys(struct spec_reader *r, const struct toml_value *table, void *target) {
  const Model__ServiceBuild *build = target;
  size_t parents;
  if (build->dockerfile && build->dockerfile_inline)
    KEY_FAULT(r, table, "dockerfile_inline", "cannot be combined with `dockerfile`: set only one of them");
  if (build->repo && build->in_infra)
    KEY_FAULT(r, table, "in_infra", "cannot be combined with `repo`: set only one of them");
  skip_parents(PB_STR(build->dockerfile), &parents);
  if (!r->partial && parents > depth_of(PB_STR(build->context)))
    KEY_FAULT(r, table, "dockerfile", "points outside the repository or the uploaded directory");
}

static const char *check_watch(const char *pattern) {
  const char *path = pattern + (*pattern == '!');
  return strpbrk(path, "\r\n") || *path == '#' || spec_check_infra_file(path)
             ? "must be a path or pattern in the repository, like `web` or `!**/*.md`"
             : NULL;
}

static const struct spec_key build_keys[] = {
    {KEY("repo", REACH_REPOSITORY), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_git_url,
     .otherwise = "(the directory uploaded by `orcactl deploy --build DIR`)",
     .help = "Git repository URL: `git@HOST:OWNER/NAME.git`, `ssh://` or `https://`. `orcactl git key` prints the SSH deploy key."},
    {KEY("branch", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_git_branch, .otherwise = "\"main\"",
     .help = "Pushes to this branch are built and rolled out."},
    {KEY("dockerfile", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = check_dockerfile, .otherwise = "\"Dockerfile\"",
     .help = "Path to the Dockerfile, relative to `context`. It may be outside the context, like `../docker/Dockerfile`."},
    {KEY("dockerfile_inline", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = check_inline,
     .help = "Inline Dockerfile content, as an alternative to `dockerfile`."},
    {KEY("builder", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = check_builder, .level = FEATURE_LEVEL_APPLICATIONS,
     .otherwise = "(detected)", .help = "Builder for sources without a Dockerfile: `generated` (Node.js, Python and Go) or `nixpacks`."},
    {KEY("context", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = check_context, .otherwise = "\".\"",
     .help = "Build context: a directory in the repository. Files that match its `.dockerignore` are excluded."},
    {KEY("in_infra", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "Resolve `context` in the infra directory instead of `repo`. A deploy rebuilds the image when the context has changed."},
    {KEY("watch", REACH_NOTHING), .kind = SPEC_STRINGS, .flags = SPEC_NO_REFS, .check = check_watch, .otherwise = "(every push is built)",
     .help = "Watch paths, relative to the repository root, in `.dockerignore` syntax. A push triggers a build only if it changes a matching file."},
    {KEY("target", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_nonempty, .otherwise = "(the last stage)",
     .help = "Target stage of a multi-stage Dockerfile."},
    {KEY("args", REACH_NOTHING), .kind = SPEC_MAP, .check_name = spec_check_env_name,
     .help = "Build arguments: `ARG` in your Dockerfile, and environment variables in a generated one."},
    {KEY("images", REACH_NOTHING), .kind = SPEC_MAP, .flags = SPEC_NO_REFS, .check_name = spec_check_image, .check = spec_check_name,
     .level = FEATURE_LEVEL_SAFE_DEPLOYS, .help = "Maps image names in the Dockerfile to the services or jobs of the project that build them."},
    {KEY("secrets", REACH_BUILD_SECRET), .kind = SPEC_STRINGS, .flags = SPEC_NO_REFS, .check = spec_check_secret_name,
     .help = "Build secrets: project secrets that a step can read with `RUN --mount=type=secret,id=NAME`."},
    {KEY("node", REACH_SERVICE_BY_LABEL), .kind = SPEC_MAP, .check_name = spec_check_node_label, .otherwise = "(any)",
     .help = "Labels that select the build node. All must match."},
};
const struct spec_table spec_build_table = {"[service.build]", "Build the image from source in the cluster, instead of setting `image`.",
                                            &model__service_build__descriptor, KEYS(build_keys), .finish = finish_keys};

static const struct spec_key limit_keys[] = {
    {KEY("memory", REACH_NOTHING), .kind = SPEC_SIZE, .min = 64 << 20, .max = BYTES_MAX, .otherwise = "\"2Gi\"",
     .help = "Memory limit for each build step. A step that exceeds it is killed, and the build fails."},
    {KEY("cpu", REACH_NOTHING), .kind = SPEC_CPU, .field = "cpu_milli", .min = 10, .max = 1000000, .otherwise = "(half of the node's cores)",
     .help = "CPU limit for each build step, in cores."},
    {KEY("timeout", REACH_NOTHING), .kind = SPEC_DURATION, .field = "timeout_ms", .min = 1000, .max = INT64_C(24) * 3600 * 1000,
     .otherwise = "\"30m\"", .help = "Build timeout. A build that exceeds it is stopped and fails."},
};
const struct spec_table spec_build_limits_table = {"[build]", "Resource limits for image builds. Each node runs one build at a time.",
                                                   &model__build_policy__descriptor, KEYS(limit_keys)};

void spec_finish_build(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  if (!toml_get(table, "build") && !toml_get(table, "image"))
    spec_fault(r, table, "`image` is missing");
  else if (toml_get(table, "build") && spec->image && !image_ref_is_built(spec->image))
    KEY_FAULT(r, table, "image", "cannot be combined with [service.build]: set only one of them");
}
