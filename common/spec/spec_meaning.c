/* What a spec means: defaults, and what makes two of them the same revision. */
#include "common/spec/spec.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/engines/data_directory.h"
#include "common/spec/engines/engine.h"
#include "common/spec/job_outcome.h"
#include "common/crypto/crypto.h"
#include "common/spec/roles.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/rules/spec_inherit.h"
#include "common/spec/spec_table.h"

/* The default of a row, read by the same reader as what people write. Defaults in words begin with ( and are no values. */
static void fill_key(const struct spec_table *table, const struct spec_key *key, ProtobufCMessage *msg) {
  struct spec_faults faults = {0};
  struct spec_reader r = {.faults = &faults, .path = BUF_INIT(256)};
  char text[64];
  const char *from = key->otherwise;
  struct toml_value value = {.type = TOML_STRING}, array = {.type = TOML_ARRAY}, *items[1] = {&value};
  bool list = *from == '[';
  if (list)
    from++;
  if (*from == '"') {
    size_t len = strcspn(from + 1, "\"");
    if (len >= sizeof text)
      return;
    memcpy(text, from + 1, len);
    text[len] = 0;
    value.string.data = text;
    value.string.len = len;
  } else if (key->kind == SPEC_BOOL) {
    value.type = TOML_BOOL;
    value.boolean = *from == 't';
  } else {
    value.type = TOML_INTEGER;
    value.integer = strtoll(from, NULL, 10);
  }
  array.array.items = items;
  array.array.count = 1;
  spec_read_key(&r, key, list ? &array : &value, table, msg);
  spec_faults_free(&faults);
  buf_free(&r.path);
}

static void fill(const struct spec_table *table, ProtobufCMessage *msg) {
  for (size_t i = 0; i < table->count; i++) {
    const struct spec_key *key = &table->keys[i];
    if (key->flags & (SPEC_SHORT | spec_without(table)))
      continue;
    if (key->within) {
      ProtobufCMessage *inner = *spec_within(msg, key->within);
      struct spec_key plain = *key;
      plain.within = NULL;
      plain.flags &= ~(unsigned)(SPEC_OF_JOB | SPEC_OF_SERVICE);
      const struct spec_table one = {.desc = inner ? inner->descriptor : NULL, .keys = &plain, .count = 1};
      if (inner)
        fill(&one, inner);
      continue;
    }
    if (!spec_key_field(key)) {
      if (key->kind == SPEC_TABLE && key->table->desc == table->desc && table->desc)
        fill(key->table, msg);
      continue;
    }
    const ProtobufCFieldDescriptor *fd = spec_key_descriptor(table->desc, key);
    bool present = spec_field_present(msg, fd);
    if (key->kind == SPEC_TABLE) {
      ProtobufCMessage **sub = spec_field(msg, fd);
      if (!present && key->flags & SPEC_ALWAYS)
        *sub = pb_new(fd->descriptor);
      if (*sub)
        fill(key->table, *sub);
    } else if (key->kind == SPEC_TABLES && key->table->desc) {
      size_t count = *(size_t *)((char *)msg + fd->quantifier_offset);
      ProtobufCMessage **list = *(ProtobufCMessage ***)spec_field(msg, fd);
      for (size_t n = 0; n < count; n++)
        fill(key->table, list[n]);
    } else if (!present && key->otherwise && *key->otherwise != '(') {
      fill_key(table, key, msg);
    }
  }
}

const struct spec_table *spec_table_of(const struct Model__ServiceSpec *spec) {
  return spec->job ? &spec_job_table : &spec_service_table;
}

Model__RestartPolicy spec_restart(const Model__ServiceSpec *spec) {
  return spec->job ? MODEL__RESTART_POLICY__RESTART_NEVER : PB_GET(spec, restart, MODEL__RESTART_POLICY__RESTART_ALWAYS);
}

static Model__PullPolicy pull_by_tag(const char *image) {
  const char *slash = strrchr(image, '/'), *name = slash ? slash + 1 : image, *tag = strchr(name, ':');
  if (strchr(name, '@'))
    return MODEL__PULL_POLICY__PULL_IF_ABSENT;
  return !tag || strcmp(tag, ":latest") == 0 ? MODEL__PULL_POLICY__PULL_ALWAYS : MODEL__PULL_POLICY__PULL_IF_ABSENT;
}

void spec_fill_probe(Model__Probe *probe, uint32_t port) {
  const struct spec_key *key = spec_find_key(&spec_service_table, "readiness");
  fill(key->table, &probe->base);
  if (!probe->has_port && !probe->n_exec && port)
    PB_SET(probe, port, port);
}

void spec_fill_defaults(Model__ServiceSpec *spec) {
  if (spec->job) {
    bool reschedule = job_is_rescheduled(spec);
    PB_SET(spec->job, reschedule, reschedule);
  }

  fill(spec_table_of(spec), &spec->base);
  Model__Probe *const probes[] = {spec->readiness, spec->startup, spec->liveness};
  for (int i = 0; i < 3; i++)
    if (probes[i] && !probes[i]->n_exec && !probes[i]->has_port && spec->has_port)
      PB_SET(probes[i], port, spec->port);
  Model__Probe *named;
  for (size_t i = 0; (named = spec_named_probe(spec, i)); i++)
    if (!named->n_exec && !named->has_port && spec->has_port)
      PB_SET(named, port, spec->port);
  if (!spec->has_pull && spec->image)
    PB_SET(spec, pull, pull_by_tag(spec->image));
  if (!spec->network && !spec->n_networks && spec->project)
    spec->network = xstrdup(spec->project);
  if (spec->resources && spec->resources->has_memory && !spec->resources->has_memory_request)
    PB_SET(spec->resources, memory_request, spec->resources->memory);
}

/* ---- revisions ---- */

static int by_key(const void *a, const void *b) {
  const Model__Pair *const *x = a, *const *y = b;
  return strcmp(PB_STR((*x)->key), PB_STR((*y)->key));
}

static void sort(Model__Pair **pairs, size_t count) {
  if (count > 1)
    qsort(pairs, count, sizeof *pairs, by_key);
}

static void sort_options(Model__ContainerOptions *options) {
  if (!options)
    return;
  sort(options->ulimits, options->n_ulimits);
  sort(options->sysctls, options->n_sysctls);
}

/* A copy in which what means the same looks the same: defaults filled in, maps in order; and without what changes without new instances: their
 * number, and the rules of the proxy. */
static Model__ServiceSpec *canonical(const Model__ServiceSpec *spec) {
  Model__ServiceSpec *copy = (Model__ServiceSpec *)pb_clone(&spec->base);
  pb_free(copy->compose); /* before the defaults, because stored hashes have `reschedule = true` for Compose jobs too */
  copy->compose = NULL;
  spec_fill_defaults(copy);
  copy->has_replicas = 0;
  copy->replicas = 0;
  pb_free(copy->proxy);
  copy->proxy = NULL;
  pb_free(copy->build);
  copy->build = NULL;
  pb_free(copy->preview);
  copy->preview = NULL;
  copy->has_replicas_mode = 0;
  copy->replicas_mode = MODEL__REPLICAS_MODE__REPLICAS_FIXED;
  pb_free(copy->scale);
  copy->scale = NULL;
  sort(copy->labels, copy->n_labels);
  size_t own_env = spec_declared(copy).n_env;
  sort(copy->env, own_env);
  if (own_env < copy->n_env)
    sort(copy->env + own_env, copy->n_env - own_env);
  sort_options(copy->options);
  for (size_t i = 0; i < copy->n_containers; i++) {
    sort(copy->containers[i]->env, copy->containers[i]->n_env);
    sort(copy->containers[i]->labels, copy->containers[i]->n_labels);
    sort_options(copy->containers[i]->options);
  }
  if (copy->placement)
    sort(copy->placement->labels, copy->placement->n_labels);
  for (size_t i = 0; i < copy->n_volumes; i++) {
    Model__Volume *volume = copy->volumes[i];
    sort(volume->options, volume->n_options);
    if (spec_seed_is_absent(volume)) /* a folder of data may be deleted once it is in its volume */
      pb_free(volume->seed_files[--volume->n_seed_files]);
  }
  return copy;
}

void spec_hash(const Model__ServiceSpec *spec, char out[65]) {
  struct buf packed = BUF_INIT(SIZE_MAX / 2);
  Model__ServiceSpec *copy = canonical(spec);
  uint8_t hash[32] = {0};
  if (copy && pb_pack(&copy->base, &packed) == 0)
    crypto_sha256(packed.data, packed.len, hash);
  crypto_hex(hash, sizeof hash, out);
  buf_free(&packed);
  pb_free(copy);
}

bool spec_same_revision(const Model__ServiceSpec *a, const Model__ServiceSpec *b) {
  Model__ServiceSpec *x = canonical(a), *y = canonical(b);
  bool same = x && y && pb_equal(&x->base, &y->base);
  pb_free(x);
  pb_free(y);
  return same;
}

bool spec_same_rules(const Model__ServiceSpec *a, const Model__ServiceSpec *b) {
  return pb_equal(a->proxy ? &a->proxy->base : NULL, b->proxy ? &b->proxy->base : NULL) &&
         pb_equal(a->compose ? &a->compose->base : NULL, b->compose ? &b->compose->base : NULL) &&
         pb_equal(a->preview ? &a->preview->base : NULL, b->preview ? &b->preview->base : NULL) &&
         pb_equal(a->build ? &a->build->base : NULL, b->build ? &b->build->base : NULL) && job_is_rescheduled(a) == job_is_rescheduled(b);
}

const char *spec_dependency(const Model__ServiceSpec *spec, size_t n) {
  if (n < spec->n_depends_on)
    return spec->depends_on[n];
  return n - spec->n_depends_on < spec->n_starts_after ? spec->starts_after[n - spec->n_depends_on] : NULL;
}

bool spec_serves(const Model__ServiceSpec *spec) {
  return PB_GET(spec, port, 0) || spec->n_domains || spec->n_extra_ports || spec->n_node_ports;
}

bool spec_awaits_build(const Model__ServiceSpec *spec) {
  return (spec->build || spec->inherited) && !*PB_STR(spec->image);
}

/* A lock file with a process ID does not keep out a server in another container. */
static bool is_database_on_host_path(const Model__ServiceSpec *spec) {
  for (size_t i = 0; i < spec->n_mounts; i++)
    if (!spec->mounts[i]->read_only && *PB_STR(spec->mounts[i]->source) == '/')
      return engine_of_service(spec) != NULL;
  return false;
}

static bool has_data_directory(const Model__ServiceSpec *spec) {
  struct data_use use;
  if (!data_directory_next(spec, &(size_t){0}, &use))
    return false;

  free(use.id);
  return true;
}

/* A canary or blue-green deploy was chosen explicitly, so a bind mount for other files, such as logs, does not override it. */
static bool has_database_on_host_path(const Model__ServiceSpec *spec) {
  if (spec->deploy && (spec->deploy->strategy == MODEL__DEPLOY_STRATEGY__CANARY || spec->deploy->strategy == MODEL__DEPLOY_STRATEGY__BLUE_GREEN))
    return has_data_directory(spec);
  if (is_database_on_host_path(spec))
    return true;

  for (size_t i = 0; i < spec->n_containers; i++) {
    AUTO_PB Model__ServiceSpec *sidecar = spec->containers[i]->n_mounts ? spec_sidecar(spec, i) : NULL;
    if (sidecar && is_database_on_host_path(sidecar))
      return true;
  }
  return false;
}

bool spec_binds_node_resource(const Model__ServiceSpec *spec) {
  return spec_declares_node_resource(spec) || has_database_on_host_path(spec);
}

bool spec_declares_node_resource(const Model__ServiceSpec *spec) {
  if (spec->compose && spec->compose->exclusive)
    return true;

  bool own_port = PB_GET(spec, port, 0) && strcmp(PB_STR(spec->network), "host") == 0; /* then it is the node's */
  return own_port || PB_GET(spec, host_port, 0) || spec->n_extra_ports || spec->n_volumes || (spec->options && spec->options->mac_address);
}
