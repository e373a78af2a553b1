#include "orca-apiserver/deploy/origins/field_origins.h"

#include <assert.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/edits/spec_fields.h"
#include "common/spec/ids.h"
#include "orca-apiserver/state/records.h"

#define HISTORY_MAX 48 /* entries for former values and removed fields */

static bool applies(const Model__FieldOrigin *origin, const json_t *fields) {
  char hash[SPEC_FIELD_HASH_MAX];
  return strcmp(PB_STR(origin->value), spec_field_hash(fields, PB_STR(origin->field), hash)) == 0;
}

const Model__FieldOrigin *field_origin(const Model__FieldOrigins *origins, const json_t *fields, const char *field) {
  char hash[SPEC_FIELD_HASH_MAX];
  spec_field_hash(fields, field, hash);

  for (size_t i = 0; origins && i < origins->n_list; i++)
    if (strcmp(PB_STR(origins->list[i]->field), field) == 0 && strcmp(PB_STR(origins->list[i]->value), hash) == 0)
      return origins->list[i];
  return NULL;
}

const Model__FieldOrigin *field_origin_of_service(const Model__FieldOrigins *origins) {
  return field_origin(origins, NULL, "");
}

bool field_origins_have_edits(const Model__FieldOrigins *origins) {
  for (size_t i = 0; origins && i < origins->n_list; i++)
    if (origins->list[i]->edit)
      return true;
  return false;
}

bool field_origin_replaced(const Model__FieldOrigin *origin, const json_t *fields) {
  char hash[SPEC_FIELD_HASH_MAX];
  return names_contain(origin->replaced, origin->n_replaced, spec_field_hash(fields, PB_STR(origin->field), hash));
}

static const Model__FieldOrigin *newest_entry(const Model__FieldOrigins *origins, const char *field) {
  for (size_t i = origins ? origins->n_list : 0; i-- > 0;)
    if (strcmp(PB_STR(origins->list[i]->field), field) == 0)
      return origins->list[i];
  return NULL;
}

bool field_origin_is_outdated(const Model__FieldOrigins *origins, const json_t *fields, const char *field) {
  const Model__FieldOrigin *newest = newest_entry(origins, field);
  return newest && !applies(newest, fields);
}

static void remove_entry(Model__FieldOrigins *origins, size_t index) {
  assert(index < origins->n_list);
  pb_free(origins->list[index]);
  memmove(&origins->list[index], &origins->list[index + 1], (--origins->n_list - index) * sizeof(Model__FieldOrigin *));
}

static Model__FieldOrigin *put_entry(Model__FieldOrigins *origins, const struct author *author, const json_t *fields, const char *field) {
  const Model__FieldOrigin *old = field_origin(origins, fields, field);
  for (size_t i = origins->n_list; i-- > 0;)
    if (origins->list[i] == old)
      remove_entry(origins, i);

  char hash[SPEC_FIELD_HASH_MAX];
  Model__FieldOrigin *entry = pb_new(&model__field_origin__descriptor);
  entry->field = xstrdup(field);
  entry->value = xstrdup(spec_field_hash(fields, field, hash));
  api_set_text(&entry->by, author->name);
  api_set_text(&entry->source, author->source);

  origins->list = xreallocarray(origins->list, origins->n_list + 1, sizeof(Model__FieldOrigin *));
  origins->list[origins->n_list++] = entry;
  return entry;
}

void field_origins_renew(Model__FieldOrigins **origins, const char *by, const json_t *fields, const char *field) {
  if (!*origins)
    *origins = pb_new(&model__field_origins__descriptor);

  const Model__FieldOrigin *existing = field_origin(*origins, fields, field);
  if (!existing) {
    put_entry(*origins, &(struct author){.name = by, .source = "a rollback"}, fields, field);
    return;
  }

  Model__FieldOrigin **list = (*origins)->list;
  for (size_t i = 0; i + 1 < (*origins)->n_list; i++) {
    if (list[i] != existing)
      continue;

    list[i] = list[i + 1];
    list[i + 1] = PB_BORROW(existing);
  }
}

static void add_replaced(Model__FieldOrigin *entry, const char *hash) {
  if (names_contain(entry->replaced, entry->n_replaced, hash))
    return;

  entry->replaced = xreallocarray(entry->replaced, entry->n_replaced + 1, sizeof *entry->replaced);
  entry->replaced[entry->n_replaced++] = xstrdup(hash);
}

static void inherit_replaced(Model__FieldOrigin *entry, const Model__FieldOrigin *from) {
  for (size_t i = 0; i < from->n_replaced; i++)
    add_replaced(entry, from->replaced[i]);
}

static const Model__FieldOrigin *last_deployed(const Model__FieldOrigins *origins, const char *field) {
  for (size_t i = origins ? origins->n_list : 0; i-- > 0;)
    if (!origins->list[i]->edit && strcmp(PB_STR(origins->list[i]->field), field) == 0)
      return origins->list[i];
  return NULL;
}

static void record_field(Model__FieldOrigins *result, const Model__FieldOrigins *origins, const struct author *author,
                         const struct field_change *change, const char *field) {
  const Model__FieldOrigin *previous = field_origin(origins, change->before, field);
  Model__FieldOrigin *entry = put_entry(result, author, change->after, field);
  bool is_edit = author->kind == AUTHOR_EDIT && strcmp(field, SPEC_FIELD_BUILT_IMAGE) != 0;

  char hash[SPEC_FIELD_HASH_MAX];
  if (is_edit && previous && previous->edit)
    inherit_replaced(entry, previous);
  else
    add_replaced(entry, spec_field_hash(change->before, field, hash));
  if (!is_edit)
    return;

  /* After a rollback, the file has a newer value than the cluster. */
  const Model__FieldOrigin *deployed = last_deployed(origins, field);
  if (deployed)
    add_replaced(entry, PB_STR(deployed->value));

  bool restores_file_value = entry->n_replaced == 1 && field_origin_replaced(entry, change->after);
  PB_SET(entry, edit, !restores_file_value);
}

/* An edit ends when a deployed file has its value. */
static void adopt_edits(Model__FieldOrigins *result, const Model__FieldOrigins *origins, const struct author *author,
                        const struct field_change *change) {
  for (size_t i = 0; origins && i < origins->n_list; i++) {
    const Model__FieldOrigin *entry = origins->list[i];
    if (entry->edit && applies(entry, change->after) && !json_object_get(change->kept, PB_STR(entry->field)))
      inherit_replaced(put_entry(result, author, change->after, PB_STR(entry->field)), entry);
  }
}

/* Otherwise reverted_edits.h would restore some of them. */
static void end_reverted_edits(Model__FieldOrigins *origins, const json_t *fields) {
  for (size_t i = 0; i < origins->n_list; i++)
    if (origins->list[i]->edit && !applies(origins->list[i], fields))
      PB_SET(origins->list[i], edit, false);
}

static bool guards_masking(const Model__FieldOrigins *origins, const Model__FieldOrigin *entry) {
  return entry == newest_entry(origins, FIELD_MASK) || entry == newest_entry(origins, FIELD_EMPTY_VOLUMES) ||
         entry == newest_entry(origins, FIELD_RESTORED_IMAGE);
}

static void trim_history(Model__FieldOrigins *origins, const json_t *fields) {
  size_t history = 0;
  for (size_t i = origins->n_list; i-- > 0;) {
    const Model__FieldOrigin *entry = origins->list[i];
    bool is_current = !*PB_STR(entry->field) || ((entry->edit || *PB_STR(entry->value)) && applies(entry, fields));
    if (!is_current && ++history > HISTORY_MAX && !guards_masking(origins, entry))
      remove_entry(origins, i);
  }
}

Model__FieldOrigins *field_origins_after(const Model__FieldOrigins *origins, const struct author *author, const struct field_change *change) {
  Model__FieldOrigins *result = api_copy_or_new(origins, &model__field_origins__descriptor);
  if (change->creates || (author->kind == AUTHOR_FILE && !field_origin_of_service(origins))) {
    Model__FieldOrigin *entry = put_entry(result, author, NULL, "");
    PB_SET(entry, edit, author->kind == AUTHOR_EDIT);
  }
  if (change->creates && author->kind != AUTHOR_EDIT)
    return result;

  if (author->kind == AUTHOR_FILE)
    adopt_edits(result, origins, author, change);
  if (author->kind == AUTHOR_FILE && author->overwrite)
    end_reverted_edits(result, change->before);

  AUTO_JSON json_t *changed = spec_fields_changed(change->before, change->after);
  json_each(name, changed) {
    if (!json_object_get(change->kept, json_as_text(name)))
      record_field(result, origins, author, change, json_as_text(name));
  }

  trim_history(result, change->after);
  return result;
}

void field_origins_end_edits(Model__FieldOrigins *origins, const json_t *edits) {
  for (size_t i = 0; origins && i < origins->n_list; i++) {
    Model__FieldOrigin *entry = origins->list[i];
    const char *hash = json_text_or_null(edits, PB_STR(entry->field));
    if (hash && strcmp(hash, PB_STR(entry->value)) == 0)
      PB_SET(entry, edit, false);
  }
}
