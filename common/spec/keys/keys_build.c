/* Keys of service.toml: [service.build], and of cluster.toml: [build]. */

#include <string.h>

#include "common/bus/pb.h"
#include "common/image_ref.h"
#include "common/spec/keys/service_key.h"

#define INLINE_MAX ((size_t)64 << 10)

static const char *check_context(const char *path) {
  return strcmp(path, ".") == 0 || strcmp(path, "./") == 0 || !spec_check_infra_file(path) ? NULL : "must be a folder of the repository, like `web`";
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
    KEY_FAULT(r, table, "dockerfile_inline", "takes the place of `dockerfile`: write only one of the two");
  if (build->repo && build->in_infra)
    KEY_FAULT(r, table, "in_infra", "takes the place of `repo`: write only one of the two");
  skip_parents(PB_STR(build->dockerfile), &parents);
  if (!r->partial && parents > depth_of(PB_STR(build->context)))
    KEY_FAULT(r, table, "dockerfile", "leads out of the repository, or of the folder that is sent");
}

static const char *check_watch(const char *pattern) {
  const char *path = pattern + (*pattern == '!');
  return strpbrk(path, "\r\n") || *path == '#' || spec_check_infra_file(path)
             ? "must be a path or pattern in the repository, like `web` or `!**/*.md`"
             : NULL;
}

static const struct spec_key build_keys[] = {
    {KEY("repo", REACH_REPOSITORY), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_git_url,
     .otherwise = "(what `orcactl deploy --build DIR` sends)",
     .help = "The repository: `git@HOST:OWNER/NAME.git`, `ssh://` or `https://`. `orcactl git key` prints the key for SSH."},
    {KEY("branch", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_git_branch, .otherwise = "\"main\"",
     .help = "Pushes to this branch are built and rolled out."},
    {KEY("dockerfile", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = check_dockerfile, .otherwise = "\"Dockerfile\"",
     .help = "Its Dockerfile, relative to `context`. It may lie outside of that, like `../docker/Dockerfile`."},
    {KEY("dockerfile_inline", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = check_inline,
     .help = "The text of its Dockerfile, instead of a file."},
    {KEY("context", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = check_context, .otherwise = "\".\"",
     .help = "The folder of the repository that the build gets, without what its `.dockerignore` names."},
    {KEY("in_infra", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "false",
     .help = "In place of `repo`: `context` is a folder of the infra directory, which a deploy builds if it has changed."},
    {KEY("watch", REACH_NOTHING), .kind = SPEC_STRINGS, .flags = SPEC_NO_REFS, .check = check_watch, .otherwise = "(every push is built)",
     .help = "Paths from the top of the repository, with the patterns of `.dockerignore`. A push that changes none of them is not built."},
    {KEY("target", REACH_NOTHING), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_nonempty, .otherwise = "(the last one)",
     .help = "The stage of the Dockerfile to build."},
    {KEY("args", REACH_NOTHING), .kind = SPEC_MAP, .check_name = spec_check_env_name, .help = "Build arguments, the Dockerfile's `ARG`."},
    {KEY("images", REACH_NOTHING), .kind = SPEC_MAP, .flags = SPEC_NO_REFS, .check_name = spec_check_image, .check = spec_check_name,
     .level = FEATURE_LEVEL_SAFE_DEPLOYS, .help = "Maps image names in the Dockerfile to the services or jobs of the project that build them."},
    {KEY("secrets", REACH_BUILD_SECRET), .kind = SPEC_STRINGS, .flags = SPEC_NO_REFS, .check = spec_check_secret_name,
     .help = "Secrets of the project that a step can read with `RUN --mount=type=secret,id=NAME`."},
    {KEY("node", REACH_SERVICE_BY_LABEL), .kind = SPEC_MAP, .check_name = spec_check_node_label, .otherwise = "(any)",
     .help = "Labels of the node that builds, all of which must match."},
};
const struct spec_table spec_build_table = {"[service.build]", "The image is built by the cluster, instead of `image`.",
                                            &model__service_build__descriptor, KEYS(build_keys), .finish = finish_keys};

static const struct spec_key limit_keys[] = {
    {KEY("memory", REACH_NOTHING), .kind = SPEC_SIZE, .min = 64 << 20, .max = BYTES_MAX, .otherwise = "\"2Gi\"",
     .help = "What each step of a build may use. One that needs more is ended, and the build has failed."},
    {KEY("cpu", REACH_NOTHING), .kind = SPEC_CPU, .field = "cpu_milli", .min = 10, .max = 1000000, .otherwise = "(half of the node's)",
     .help = "Cores, likewise."},
    {KEY("timeout", REACH_NOTHING), .kind = SPEC_DURATION, .field = "timeout_ms", .min = 1000, .max = INT64_C(24) * 3600 * 1000,
     .otherwise = "\"30m\"", .help = "A build that takes longer is ended, and has failed."},
};
const struct spec_table spec_build_limits_table = {"[build]", "Limits of builds of images. A node builds one at a time.",
                                                   &model__build_policy__descriptor, KEYS(limit_keys)};

void spec_finish_build(struct spec_reader *r, const struct toml_value *table, const Model__ServiceSpec *spec) {
  if (!toml_get(table, "build") && !toml_get(table, "image"))
    spec_fault(r, table, "`image` is missing");
  else if (toml_get(table, "build") && spec->image && !image_ref_is_built(spec->image))
    KEY_FAULT(r, table, "image", "has no effect with [service.build]: write only one of the two");
}
