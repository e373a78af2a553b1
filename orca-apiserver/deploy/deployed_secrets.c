#include "orca-apiserver/deploy/deployed_secrets.h"

#include <assert.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/import/secret_hints.h"
#include "orca-apiserver/access/former_secrets.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/deploy/deploy_secrets.h"
#include "orca-apiserver/state/records.h"

#define REFERENCE "${secrets."
#define GAPS_MAX 256 /* in one value */

struct project {
  const struct api_cache *cache;
  const struct keyring *ring;
  struct spec_set *set;
  const char *name;
  const json_t *aliases, *unset;
  json_t *values;      /* {SECRET: VALUE} that the deploy sets; may be NULL */
  json_t *overwritten; /* the set of secrets whose values change */
  json_t *kept;        /* {DEPLOYED NAME: VALUE}; null: the deploy has no value for it */
  bool rewrites;       /* false while `overwritten` is being computed */
};

struct reference {
  char name[SPEC_SECRET_NAME_MAX + 1];
  size_t start, end; /* of the name */
};

/* Advances `ref`, which starts zeroed, to the text's next ${secrets.NAME}. */
static bool next_reference(const char *text, struct reference *ref) {
  for (const char *at = text + ref->end; (at = strstr(at, REFERENCE)); at++) {
    const char *name = at + strlen(REFERENCE);
    size_t len = strcspn(name, "$}");
    if ((at > text && at[-1] == '$') || name[len] != '}' || len > SPEC_SECRET_NAME_MAX)
      continue;

    memcpy(ref->name, name, len);
    ref->name[len] = 0;
    ref->start = (size_t)(name - text);
    ref->end = ref->start + len;
    return true;
  }
  return false;
}

static void replace_range(char **text, size_t start, size_t end, const char *with) {
  assert(start <= end && end <= strlen(*text));
  AUTO_FREE char *old = *text;
  *text = xasprintf("%.*s%s%s", (int)start, old, with, old + end);
}

/* Returns the project's secret `alias` if that is another name for `name`, else NULL. */
static const Model__Secret *find_alias(const struct project *p, const char *name, const char *alias) {
  if (!json_object_get(json_object_get(p->aliases, name), alias))
    return NULL;
  return secrets_get(p->cache, p->name, alias, NULL);
}

/* ---- deployed names ---- */

/* A value from before a rotation still identifies its secret. */
static bool belongs_to(const struct project *p, const Model__Secret *stored, const json_t *value) {
  return deploy_secrets_has_value(p->ring, stored, value) ||
         former_secret_retired(p->cache, p->ring, stored, json_string_value(value), json_string_length(value));
}

static void mark_if_overwritten(struct project *p, const char *name) {
  const json_t *value = json_object_get(p->values, name);
  const Model__Secret *stored = secrets_get(p->cache, p->name, name, NULL);
  if (value && stored && !belongs_to(p, stored, value))
    json_object_set_new(p->overwritten, name, json_true());
}

static bool can_keep_name(const struct project *p, const char *name, const char *deployed_name) {
  const Model__Secret *stored = find_alias(p, name, deployed_name);
  if (!stored || strcmp(name, deployed_name) == 0 || json_object_get(p->overwritten, deployed_name))
    return false;

  const json_t *value = json_object_get(p->values, name);
  return !value || belongs_to(p, stored, value);
}

/* A value that changes together with its name would otherwise look like a new secret. */
static void note_if_changed(const struct project *p, const char *name, const char *deployed_name) {
  const Model__Secret *stored = find_alias(p, name, deployed_name);
  const json_t *value = json_object_get(p->values, name);
  if (!stored || !value || strcmp(name, deployed_name) == 0 || belongs_to(p, stored, value))
    return;

  deploy_secrets_note_renamed(p->set, p->name, name, deployed_name);
  deploy_secrets_note_databases(p->cache, p->set, p->name, deployed_name);
}

static void keep_names_in_text(struct project *p, char **text, const char *deployed) {
  struct reference ref = {0}, old = {0};
  while (next_reference(*text, &ref)) {
    bool was_deployed = next_reference(deployed, &old);
    if (was_deployed && p->rewrites)
      note_if_changed(p, ref.name, old.name);

    if (!was_deployed || !can_keep_name(p, ref.name, old.name)) {
      mark_if_overwritten(p, ref.name);
      continue;
    }
    if (!p->rewrites)
      continue;

    json_t *value = json_object_get(p->values, ref.name);
    json_object_set(p->kept, old.name, value ? value : json_null());
    replace_range(text, ref.start, ref.end, old.name);
    ref.end = ref.start + strlen(old.name);
  }
}

static bool stays_empty(const struct project *p, const char *name) {
  const json_t *initial = json_object_get(json_object_get(p->set->initial_secrets, p->name), name);
  if (!initial || json_string_length(initial) || json_object_get(p->values, name))
    return false;

  const Model__Secret *stored = secrets_get(p->cache, p->name, name, NULL);
  return !stored || deploy_secrets_has_value(p->ring, stored, initial);
}

/* Earlier releases wrote no reference for an empty default in a command. Adding one would restart the service. */
static void keep_empty_defaults(const struct project *p, char **text, const char *deployed) {
  AUTO_FREE char *stripped = xstrdup(*text);
  struct reference ref = {0};
  while (next_reference(stripped, &ref)) {
    if (!stays_empty(p, ref.name))
      continue;

    size_t start = ref.start - strlen(REFERENCE);
    replace_range(&stripped, start, ref.end + 1, "");
    ref.end = start;
  }

  if (strcmp(stripped, deployed) == 0 && strcmp(stripped, *text) != 0)
    replace_range(text, 0, strlen(*text), stripped);
}

struct items {
  void **list;
  size_t count;
};

/* The strings or messages in a field. message may be NULL. */
static struct items field_items(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field) {
  if (!message || (field->type != PROTOBUF_C_TYPE_STRING && field->type != PROTOBUF_C_TYPE_MESSAGE))
    return (struct items){0};

  void **member = (void **)((uintptr_t)message + field->offset);
  if (field->label != PROTOBUF_C_LABEL_REPEATED)
    return (struct items){member, *member != NULL};
  return (struct items){*member, *(const size_t *)((uintptr_t)message + field->quantifier_offset)};
}

/* Variables and sidecars are matched by name. NULL: the field's items are matched by position. */
static const char *item_name(const ProtobufCFieldDescriptor *field, const void *item) {
  if (field->descriptor == &model__pair__descriptor)
    return PB_STR(((const Model__Pair *)item)->key);
  if (field->descriptor == &model__sidecar__descriptor)
    return PB_STR(((const Model__Sidecar *)item)->name);
  return NULL;
}

static const void *find_counterpart(const ProtobufCFieldDescriptor *field, const void *item, size_t position, struct items deployed) {
  const char *name = item_name(field, item);
  if (!name)
    return position < deployed.count ? deployed.list[position] : NULL;

  for (size_t i = 0; i < deployed.count; i++) {
    const char *other = item_name(field, deployed.list[i]);
    if (other && strcmp(other, name) == 0)
      return deployed.list[i];
  }
  return NULL;
}

static void keep_names(struct project *p, ProtobufCMessage *message, const ProtobufCMessage *deployed) {
  for (unsigned f = 0; f < message->descriptor->n_fields; f++) {
    const ProtobufCFieldDescriptor *field = &message->descriptor->fields[f];
    struct items items = field_items(message, field);

    for (size_t i = 0; i < items.count; i++) {
      const void *old = find_counterpart(field, items.list[i], i, field_items(deployed, field));
      if (field->type == PROTOBUF_C_TYPE_MESSAGE)
        keep_names(p, items.list[i], old);
      else
        keep_names_in_text(p, (char **)&items.list[i], old ? old : "");

      if (field->type == PROTOBUF_C_TYPE_STRING && old && p->rewrites)
        keep_empty_defaults(p, (char **)&items.list[i], old);
    }
  }
}

/* Secret files, templates and build secrets always use the name in the new spec. */
static void mark_fixed_name(void *arg, const struct spec_value *value) {
  if (value->reaches == REACH_SECRET || value->reaches == REACH_BUILD_SECRET)
    mark_if_overwritten(arg, value->text);
}

/* ---- unset variables ---- */

static bool find_gap_secret(const struct project *p, const json_t *gap, const char *deployed, struct reference *ref) {
  while (next_reference(deployed, ref))
    if (find_alias(p, json_text(gap, "secret"), ref->name) && !json_object_get(p->overwritten, ref->name))
      return true;
  return false;
}

/* Returns whether the text has changed. Gaps are filled from the last to the first, so their offsets stay valid. */
static bool fill_gaps(struct project *p, const json_t *gaps, const char *deployed, char **text) {
  json_int_t limit = (json_int_t)strlen(*text);
  bool changed = false;
  if (json_array_size(gaps) > GAPS_MAX)
    return false;

  for (size_t i = json_array_size(gaps); i-- > 0;) {
    const json_t *gap = json_array_get(gaps, i);
    json_int_t start = json_int(gap, "start"), length = json_int(gap, "length");
    struct reference ref = {0};
    if (start < 0 || length < 0 || length > limit - start || !find_gap_secret(p, gap, deployed, &ref))
      continue;
    if (start && (*text)[start - 1] == '$') /* it would escape the reference */
      continue;
    if (changed && json_flag(gap, "whole"))
      continue;

    AUTO_FREE char *reference = xasprintf(REFERENCE "%s}", ref.name);
    replace_range(text, (size_t)start, (size_t)(start + length), reference);
    json_object_set_new(p->kept, ref.name, json_null());
    limit = start;
    changed = true;
  }
  return changed;
}

static void insert_variable(Model__Pair ***env, size_t *count, size_t position, const char *key, const char *value) {
  Model__Pair *pair = pb_new(&model__pair__descriptor);
  pair->key = xstrdup(key);
  pair->value = xstrdup(value);

  *env = allocated(reallocarray(*env, *count + 1, sizeof(Model__Pair *)));
  for (size_t i = (*count)++; i > position; i--)
    (*env)[i] = (*env)[i - 1];
  (*env)[position] = pair;
}

static void keep_variables(struct project *p, const char *container, Model__Pair ***env, size_t *count, Model__Pair *const *deployed,
                           size_t deployed_count) {
  for (size_t i = 0; i < deployed_count; i++) {
    const char *key = PB_STR(deployed[i]->key);
    const json_t *hint = json_object_get(json_object_get(p->unset, container), key);
    if (!hint)
      continue;

    Model__Pair *pair = NULL;
    for (size_t k = 0; k < *count; k++)
      if (strcmp(PB_STR((*env)[k]->key), key) == 0)
        pair = (*env)[k];

    AUTO_FREE char *text = xstrdup(json_text(hint, "text"));
    if (pair && strcmp(PB_STR(pair->value), text) != 0) /* x-orca overrides the variable */
      continue;
    if (!fill_gaps(p, json_object_get(hint, "gaps"), PB_STR(deployed[i]->value), &text))
      continue;

    if (pair)
      api_set_text(&pair->value, text);
    else
      insert_variable(env, count, i < *count ? i : *count, key, text);
  }
}

static void keep_unset(struct project *p, Model__ServiceSpec *spec, const Model__ServiceSpec *deployed) {
  keep_variables(p, spec->name, &spec->env, &spec->n_env, deployed->env, deployed->n_env);

  for (size_t i = 0; i < spec->n_containers; i++)
    for (size_t k = 0; k < deployed->n_containers; k++) {
      Model__Sidecar *sidecar = spec->containers[i];
      const Model__Sidecar *old = deployed->containers[k];
      if (strcmp(PB_STR(sidecar->name), PB_STR(old->name)) == 0)
        keep_variables(p, PB_STR(sidecar->name), &sidecar->env, &sidecar->n_env, old->env, old->n_env);
    }
}

/* ---- projects ---- */

static void visit_services(struct project *p) {
  for (size_t i = 0; i < p->set->service_count; i++) {
    Model__ServiceSpec *spec = p->set->services[i];
    if (strcmp(spec->project, p->name) != 0)
      continue;

    const Model__ServiceSpec *deployed = api_deployed_spec(p->cache, p->name, spec->name);
    if (p->rewrites && deployed)
      keep_unset(p, spec, deployed);
    spec_walk(spec, mark_fixed_name, p);
    keep_names(p, &spec->base, deployed ? &deployed->base : NULL);
  }
}

static void keep_project(struct project *p) {
  /* A service must leave a secret that the deploy overwrites for another service. Its new name may overwrite a further secret. */
  size_t known;
  do {
    known = json_object_size(p->overwritten);
    visit_services(p);
  } while (json_object_size(p->overwritten) != known);

  p->rewrites = true;
  visit_services(p);

  const char *name;
  json_t *value;
  json_object_foreach(p->kept, name, value) {
    if (json_is_string(value)) {
      json_object_set(p->values, name, value);
    } else {
      json_object_del(p->values, name);
      deploy_secrets_note_kept(p->set, p->name, name);
    }
  }
}

void deployed_secrets_keep(const struct api_cache *cache, const struct keyring *ring, struct spec_set *set) {
  const char *name;
  json_t *text;
  json_object_foreach(json_object_get(set->initial_secrets, SECRET_HINTS), name, text) {
    AUTO_JSON json_t *hints = json_loads(json_as_text(text), 0, NULL);
    AUTO_JSON json_t *overwritten = allocated(json_object());
    AUTO_JSON json_t *kept = allocated(json_object());

    keep_project(&(struct project){.cache = cache,
                                   .ring = ring,
                                   .set = set,
                                   .name = name,
                                   .aliases = json_object_get(hints, "aliases"),
                                   .unset = json_object_get(hints, "unset"),
                                   .values = json_object_get(set->secrets, name),
                                   .overwritten = overwritten,
                                   .kept = kept});
  }
}
