#include "orca-apiserver/deploy/scope.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/bus/pb.h"
#include "common/file_source.h"
#include "common/image_ref.h"
#include "common/spec/daemon_ports.h"
#include "common/spec/git_address.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/rules/spec_wasm.h"
#include "common/text_elide.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/deploy/module_uploads.h"
#include "orca-apiserver/gateway/route_rules.h"

#define SERVICE_LABEL "orca.service/"
#define ASK_AN_ADMIN "or deploy it once with a token for all projects"

struct check {
  const struct scope *scope;
  const struct api_cache *cache;
  const Model__ServiceSpec *spec;
  const char *origin; /* the spec's project, or the one that it is a preview of */
  const char *place;
  const struct spec_value *value; /* that is being checked */
  bool limited;
  struct spec_faults *faults;
};

static bool sees(const struct check *c, const char *project) {
  return api_auth_sees(c->cache, c->scope->who, project);
}

static void refuse(const struct check *c, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static void refuse(const struct check *c, const char *fmt, ...) {
  char path[200], message[600];
  va_list ap;
  va_start(ap, fmt);
  text_vformat_elided(message, sizeof message, fmt, ap);
  va_end(ap);
  snprintf(path, sizeof path, "%s%s", c->place, c->value->path);
  pb_make_utf8(path);
  pb_make_utf8(message);
  spec_fault_add(c->faults, "", 0, 0, path, "%s", message);
}

/* ---- what earlier revisions have ---- */

struct search {
  const struct spec_value *value; /* one of the three */
  const char *secret;
  const Model__ServiceBuild *build;
  bool found;
};

static int is_secret(void *arg, const char *name, bool file) {
  (void)file;
  return strcmp(((const struct search *)arg)->secret, name) == 0 ? -1 : 0;
}

static void compare(void *arg, const struct spec_value *v) {
  struct search *s = arg;
  if (s->secret)
    s->found |= spec_value_secrets(v, is_secret, s) < 0;
  else if (s->build)
    s->found |= v->reaches == REACH_REPOSITORY && pb_equal(v->table, &s->build->base);
  else if (v->reaches != REACH_INTERNAL_NETWORK || ((const Model__ServiceSpec *)v->table)->internal)
    s->found |= v->reaches == s->value->reaches && strcmp(v->label, s->value->label) == 0 && strcmp(v->text, s->value->text) == 0;
}

static void search_revision(const Model__Revision *revision, struct search *s) {
  if (!s->found && revision && revision->spec)
    spec_walk(revision->spec, compare, s);
}

/* In the service's own revisions, also those that `orcactl undo` brings back, and in those that a preview copies. */
static bool service_has(const struct check *c, struct search s) {
  const char *const projects[] = {c->spec->project, c->origin};
  for (size_t i = 0; i < (strcmp(projects[0], projects[1]) == 0 ? 1u : 2u); i++) {
    struct api_records revisions = api_records_of(c->cache, API_REVISIONS, projects[i], c->spec->name);
    struct api_records removed = api_records_of_project(c->cache, API_REMOVED, projects[i]);
    for (const Model__Revision *revision; (revision = api_next(&revisions));)
      search_revision(revision, &s);
    for (const Model__Removed *one; (one = api_next(&removed));)
      if (one->revision && strcmp(PB_STR(one->revision->name), c->spec->name) == 0)
        search_revision(one->revision, &s);
  }
  return s.found;
}

static bool was_given(const struct check *c) {
  return service_has(c, (struct search){.value = c->value});
}

/* In any project that the caller sees. */
static bool is_in_sight(const struct check *c) {
  struct search s = {.value = c->value};
  struct api_records revisions = api_records(c->cache, API_REVISIONS), removed = api_records(c->cache, API_REMOVED);
  for (const Model__Revision *revision; !s.found && (revision = api_next(&revisions));)
    if (sees(c, PB_STR(revision->project)))
      search_revision(revision, &s);
  for (const Model__Removed *one; !s.found && (one = api_next(&removed));)
    if (one->revision && sees(c, PB_STR(one->revision->project)))
      search_revision(one->revision, &s);
  return s.found;
}

/* ---- other projects ---- */

/* The message is that for a service that does not exist, so that it reveals nothing. */
static void check_service(const struct check *c, const char *reference) {
  char project[64];
  size_t len = strcspn(reference, "/");
  snprintf(project, sizeof project, "%.*s", (int)len, reference);
  if (reference[len] && !sees(c, project) && !was_given(c))
    refuse(c, "service %s does not exist", reference);
}

static bool has_port(const Model__ServiceSpec *spec, uint32_t port) {
  for (size_t i = 0; spec && i < spec->n_node_ports; i++)
    if (spec->node_ports[i]->host_port == port && spec->node_ports[i]->protocol == MODEL__PROTOCOL__TCP)
      return true;
  return false;
}

/* What comes for unknown names may be meant for any project, such as one whose service was just removed. */
static void check_front_port(const struct check *c) {
  const Model__Service *service = api_cache_service(c->cache, c->spec->project, c->spec->name, NULL);
  const char *place = strrchr(c->value->path, '[');
  if (!c->scope->node || strcmp(c->value->key, "node_ports") != 0 || !place)
    return;
  const Model__PortMap *map = c->spec->node_ports[strtoul(place + 1, NULL, 10)];
  if (daemon_port_is_front(c->scope->node, api_settings(c->cache), map) &&
      !has_port(service ? api_service_spec(c->cache, service) : NULL, map->host_port))
    refuse(c, "port %u receives requests for all unassigned domains: use `domain`, " ASK_AN_ADMIN, map->host_port);
}

static void check_auth_address(const struct check *c) {
  char project[64], name[64];
  if (!*c->value->text) /* only the marker of the team login */
    return;
  if ((route_asked_service(c->spec, project, name) && spec_name_valid(name) && sees(c, project)) || was_given(c))
    return;
  refuse(c, "must refer to a service in this project, such as \"http://auth:9000/verify\"; " ASK_AN_ADMIN);
}

/* Docker also takes the start of an id for a name. */
static bool names_image_by_id(const char *image) {
  const char *digits = strncmp(image, "sha256:", 7) == 0 ? image + 7 : image;
  return !digits[strspn(digits, "0123456789abcdef")] || strncasecmp(image, IMAGE_REF_BUILT, sizeof IMAGE_REF_BUILT - 1) == 0;
}

static void check_image(const struct check *c) {
  const char *image = c->value->text;
  struct api_records builds = api_records(c->cache, API_BUILDS);
  if (!names_image_by_id(image) || was_given(c))
    return;
  for (const Model__Build *build; (build = api_next(&builds));)
    if (strcmp(PB_STR(build->image), image) == 0 && sees(c, PB_STR(build->project)))
      return;
  if (!is_in_sight(c))
    refuse(c, "image %.200s does not belong to this project: specify the name and tag of a registry image, or use [service.build]", image);
}

/* A hash alone must not give access to another project's file. This holds for every caller: the content must be there. */
static void check_file(const struct check *c) {
  const struct spec_set *set = c->scope->set;
  char key[KEY_MAX];
  for (size_t i = 0; i < set->file_count; i++)
    if (strcmp(set->files[i].sha256, c->value->text) == 0)
      return;
  if (c->scope->dry_run && (set->files_ahead || spec_has_part(c->spec, c->value->text)))
    return;
  key_named(key, KEY_FILES, c->value->text);
  if (!api_cache_object(c->cache, API_FILES, key) ||
      (c->limited && !api_upload_exists(c->cache, c->spec->project, c->value->text) && !was_given(c) && !is_in_sight(c)))
    refuse(c, "its content %.64s was not uploaded", c->value->text);
}

/* The infra repository is deployed as a whole, so a path in it can name any project's files, and cluster.toml. */
static void check_infra_path(const struct check *c) {
  const char *path = c->value->text;
  char folder[80];
  if (!c->scope->by_commit || *path == '/' || (c->value->reaches == REACH_MODULE && strstr(path, "://")))
    return;
  int len = snprintf(folder, sizeof folder, "services/%s/", c->spec->project);
  const char *below = strncmp(path, "./", 2) == 0 ? path + 2 : path;
  if ((strncmp(below, folder, (size_t)len) != 0 || strstr(below, "..")) && !was_given(c))
    refuse(c, "%.200s is outside the project directory: use a file under ./%s", path, folder);
}

static bool is_in_project_folder(const struct check *c, const char *path) {
  char *folder = path_join("services", c->spec->project);
  bool is_in = path_below(folder, path) != NULL;
  free(folder);
  return is_in;
}

/* A build without a repository of its own reads the infra repository, which has the files of all projects. Its paths begin at the top with in_infra,
 * and otherwise at the project's folder. */
static void check_infra_build(struct check *c) {
  const Model__ServiceBuild *build = c->spec->build;
  if (!c->scope->by_commit || !build || build->repo || api_auth_is_cluster_admin(c->cache, c->scope->who))
    return;
  char *top = path_join(build->in_infra ? "." : "services", build->in_infra ? "." : c->spec->project),
       *context = path_join(top, build->context ? build->context : "."),
       *dockerfile = path_join(context, build->dockerfile ? build->dockerfile : ".");
  c->value = &(struct spec_value){.path = "build.context"};
  if (!is_in_project_folder(c, context) || !is_in_project_folder(c, dockerfile))
    refuse(c, "the build reads outside the project directory: use a context and a Dockerfile under services/%s", c->spec->project);
  c->value = NULL;
  free(top);
  free(context);
  free(dockerfile);
}

/* ---- the cluster's credentials ---- */

static int check_secret(void *arg, const char *name, bool file) {
  const struct check *c = arg;
  (void)file;
  if (!secrets_get(c->cache, c->spec->project, name, NULL) && secrets_cluster_uses(api_settings(c->cache), name) &&
      !service_has(c, (struct search){.secret = name}))
    refuse(c, "secret %s belongs to the cluster: use another name, or create a project secret with `orcactl secrets set %s --project %s`", name, name,
           c->spec->project);
  return 0;
}

static void check_repository(const struct check *c) {
  const Model__GitRepo *infra = api_settings(c->cache)->git;
  const Model__Project *record = project_get(c->cache, c->origin, NULL);
  const char *repo = c->value->text;
  if (infra && git_address_same(PB_STR(infra->repo), repo)) {
    /* Another branch or context would show other projects' files. A preview, which no caller can write, differs in the branch. */
    bool is_preview = strcmp(c->origin, c->spec->project) != 0;
    if (is_preview ? !was_given(c) : !service_has(c, (struct search){.build = c->spec->build}))
      refuse(c, "is the infra repository, which contains every project's files: build from the project's own repository, " ASK_AN_ADMIN);
    return;
  }
  bool needs_key = strncmp(repo, "https://", 8) != 0 && strncmp(repo, "http://", 7) != 0;
  if (needs_key && !secrets_has_git_key(c->cache, c->origin) && !(record && project_gets_repository(c->cache, c->origin, repo)) && !was_given(c))
    refuse(c, "project %s has no SSH key: create one with `orcactl git key --project %s` and add it to the repository, " ASK_AN_ADMIN, c->origin,
           c->origin);
}

/* ---- all of them ---- */

static void check_limited(struct check *c) {
  const struct spec_value *v = c->value;
  switch (v->reaches) {
  case REACH_SERVICE:
    check_service(c, v->text);
    break;
  case REACH_SERVICE_BY_LABEL:
    if (strncmp(v->label, SERVICE_LABEL, strlen(SERVICE_LABEL)) == 0)
      check_service(c, v->label + strlen(SERVICE_LABEL));
    break;
  case REACH_INTERNAL_NETWORK:
    if (c->spec->internal && !was_given(c))
      refuse(c, "allows access to services in other projects: remove it, " ASK_AN_ADMIN);
    break;
  case REACH_IMAGE:
    check_image(c);
    break;
  case REACH_AUTH_ADDRESS:
    check_auth_address(c);
    break;
  case REACH_NODE_PORT:
    check_front_port(c);
    break;
  case REACH_DOCKER_VOLUME:
    if (!was_given(c))
      refuse(c, "can read any volume on the node: remove it and populate the volume with `orcactl cp`, " ASK_AN_ADMIN);
    break;
  case REACH_SECRET:
  case REACH_BUILD_SECRET:
  case REACH_SECRETS_IN_TEXT:
    spec_value_secrets(v, check_secret, c);
    break;
  case REACH_REPOSITORY:
    check_repository(c);
    break;
  case REACH_STORED_FILE: /* check_value() has these for more callers */
  case REACH_PATH:
  case REACH_MODULE:
  case REACH_DOMAIN:          /* with its routes: domains.h */
  case REACH_NETWORK_BY_NAME: /* cluster.toml decides about these for every caller */
  case REACH_PRIVILEGES:
  case REACH_DEVICE:
  case REACH_CAPABILITY:
  case REACH_ISOLATION:
  case REACH_GPU:
  case REACH_VOLUME_DRIVER:
  case REACH_VOLUME_OPTIONS:
  case REACH_URL: /* the node checks the address that it connects to */
  case REACH_NOTHING:
  case REACH_PROJECT:
    break;
  }
}

static void check_value(void *arg, const struct spec_value *value) {
  struct check *c = arg;
  c->value = value;
  if (value->reaches == REACH_STORED_FILE)
    check_file(c);
  if ((value->reaches == REACH_PATH || value->reaches == REACH_MODULE) && !api_auth_is_cluster_admin(c->cache, c->scope->who))
    check_infra_path(c);
  if (c->limited)
    check_limited(c);
}

static struct check check_of(const struct scope *scope, const Model__ServiceSpec *spec, const char *place, struct spec_faults *faults) {
  return (struct check){.scope = scope,
                        .cache = scope->cache,
                        .spec = spec,
                        .origin = api_project_origin(scope->cache, spec->project),
                        .place = place,
                        .limited = api_auth_is_limited(scope->cache, scope->who),
                        .faults = faults};
}

void scope_check(const struct scope *scope, const Model__ServiceSpec *spec, const char *place, struct spec_faults *faults) {
  struct check c = check_of(scope, spec, place, faults);
  spec_walk(spec, check_value, &c);
  check_infra_build(&c);
}

void scope_check_template(const struct scope *scope, const Model__ServiceSpec *spec, const char *text, const char *place,
                          struct spec_faults *faults) {
  struct check c = check_of(scope, spec, place, faults);
  check_value(&c, &(struct spec_value){.reaches = REACH_SECRETS_IN_TEXT, .path = "", .label = "", .text = text});
}
