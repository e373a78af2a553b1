#include "orca-apiserver/deploy/edits/edit_report.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/edits/spec_fields.h"
#include "orca-apiserver/deploy/origins/declared_spec.h"
#include "orca-apiserver/state/volumes/seed_versions.h"

/* groups: {SUFFIX: {VERB: "FIELD, FIELD"}}, so that fields with the same outcome share a message. */
static void add_field(json_t *groups, const char *verb, const char *field, const char *suffix) {
  if (!json_object_get(groups, suffix))
    json_object_set_new(groups, suffix, json_object());

  json_t *verbs = json_object_get(groups, suffix);
  const char *fields = json_text(verbs, verb);
  json_object_set_new(verbs, verb, json_sprintf("%s%s%s", fields, *fields ? ", " : "", field));
}

static void add_edit(json_t *groups, const char *verb, const Model__FieldOrigin *edit, const char *reason) {
  const char *where = strcmp(PB_STR(edit->source), REVISION_SOURCE_ATTACHMENT) == 0 ? "for " REVISION_SOURCE_ATTACHMENT : "in the web UI";
  AUTO_FREE char *suffix = xasprintf("%s %s by %s%s", *PB_STR(edit->value) ? "edited" : "removed", where, PB_STR(edit->by), reason);
  add_field(groups, verb, PB_STR(edit->field), suffix);
}

static json_t *messages_of(json_t *groups) {
  json_t *messages = allocated(json_array());
  const char *suffix, *verb;
  json_t *verbs, *fields;
  json_object_foreach(groups, suffix, verbs) {
    json_object_foreach(verbs, verb, fields) {
      json_array_append_new(messages, json_sprintf("%s %s, %s", verb, json_as_text(fields), suffix));
    }
  }
  return messages;
}

static void add_lost_edit(json_t *groups, const Model__FieldOrigin *edit, const struct author *author, const struct field_change *change) {
  if (author->kind == AUTHOR_API || author->overwrite)
    add_edit(groups, "discards", edit, "");
  else if (field_origin_replaced(edit, change->after) || json_object_get(change->kept, PB_STR(edit->field)))
    add_edit(groups, "discards", edit, ", because that rollout failed");
  else
    add_edit(groups, "overrides", edit, ", because the file has changed too");
}

static void add_replaced_value(json_t *groups, const Model__FieldOrigins *origins, const Model__Revision *current, const struct author *author,
                               const struct field_change *change, const char *field) {
  const Model__FieldOrigin *origin = field_origin(origins, change->before, field);
  if (!origin && !json_object_get(change->before, field))
    return;

  bool reverts = origin && (field_origin_replaced(origin, change->after) || field_origin(origins, change->after, field));
  if (!origin)
    origin = field_origin_of_service(origins);
  if (origin && strcmp(PB_STR(origin->by), author->name) == 0 && strcmp(PB_STR(origin->source), author->source) == 0)
    return;

  AUTO_FREE char *suffix = origin ? xasprintf("deployed by %s from %s", PB_STR(origin->by), PB_STR(origin->source))
                                  : xasprintf("deployed by %s from an unknown source", PB_STR(current->created_by));
  add_field(groups, reverts ? "reverts" : "replaces", field, suffix);
}

json_t *edit_report_deploy(const Model__FieldOrigins *origins, const Model__Revision *current, const struct author *author,
                           const struct field_change *change) {
  AUTO_JSON json_t *groups = allocated(json_object());
  AUTO_JSON json_t *changed = spec_fields_changed(change->before, change->after);
  json_each(name, changed) {
    const Model__FieldOrigin *origin = field_origin(origins, change->before, json_as_text(name));
    if (origin && origin->edit)
      add_lost_edit(groups, origin, author, change);
    else if (author->kind == AUTHOR_FILE)
      add_replaced_value(groups, origins, current, author, change, json_as_text(name));
  }

  const char *field;
  json_t *value;
  json_object_foreach((json_t *)PB_BORROW(change->kept), field, value) {
    const Model__FieldOrigin *edit = field_origin(origins, change->after, field);
    if (edit)
      add_edit(groups, *PB_STR(edit->value) ? "keeps" : "omits", edit, " (see `orcactl drift` and `deploy --overwrite`)");
  }
  return messages_of(groups);
}

void edit_report_rollback(const struct api_cache *cache, const Model__Service *service, struct buf *note) {
  const Model__Service *old = api_cache_service(cache, service->project, service->name, NULL);
  AUTO_JSON json_t *before = declared_fields(api_service_spec(cache, old), old);
  AUTO_JSON json_t *after = declared_fields(api_service_spec(cache, service), service);
  AUTO_JSON json_t *changed = spec_fields_changed(before, after);

  AUTO_JSON json_t *groups = allocated(json_object());
  json_each(name, changed) {
    const Model__FieldOrigin *origin = field_origin(service->origins, before, json_as_text(name));
    if (origin && origin->edit)
      add_edit(groups, "the rollback reverts", origin, "");
  }

  AUTO_JSON json_t *messages = messages_of(groups);
  json_each(message, messages) {
    buf_printf(note, "%s%s", note->len ? "; " : "", json_as_text(message));
  }
}
