/* Records who set the fields of a service or job (common/spec/edits/spec_fields.h), and from where.
 *
 * An entry belongs to one value of a field, and applies only while the field has that value. Rollbacks and masters of earlier releases therefore
 * need not update the entries. `origins` may be NULL everywhere. Threads: pure functions. */
#ifndef ORCA_APISERVER_FIELD_ORIGINS_H
#define ORCA_APISERVER_FIELD_ORIGINS_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/model.pb-c.h"

/* The newest entry of each of these fields is never trimmed, because reverted_masking.h depends on it. */
#define FIELD_MASK "preview.mask"
#define FIELD_EMPTY_VOLUMES "preview.empty_volumes"
#define FIELD_RESTORED_IMAGE "the restored image" /* not in any spec: an image that a rollback restored, and that later revisions kept */

enum author_kind {
  AUTHOR_API,  /* replaces the spec */
  AUTHOR_FILE, /* keeps edits */
  AUTHOR_EDIT, /* replaces the spec, and its changes become edits */
};

struct author {
  enum author_kind kind;
  bool overwrite;       /* AUTHOR_FILE discards edits */
  bool from_repository; /* AUTHOR_FILE deploys an application's repository */
  const char *name;
  char source[200];
};

/* Returns the entry for the value that `fields` has, or NULL. */
const Model__FieldOrigin *field_origin(const Model__FieldOrigins *origins, const json_t *fields, const char *field);
/* Returns the entry of the service itself. NULL: an earlier release has stored the service. */
const Model__FieldOrigin *field_origin_of_service(const Model__FieldOrigins *origins);
bool field_origins_have_edits(const Model__FieldOrigins *origins);
/* Returns whether the entry's value has replaced the value that `fields` has. */
bool field_origin_replaced(const Model__FieldOrigin *origin, const json_t *fields);
/* Returns whether the field has entries, and the newest one is for another value than `fields` has. */
bool field_origin_is_outdated(const Model__FieldOrigins *origins, const json_t *fields, const char *field);
/* Makes the entry for the value in `fields` the newest one. Creates the entry and *origins if necessary. */
void field_origins_renew(Model__FieldOrigins **origins, const char *by, const json_t *fields, const char *field);

struct field_change {
  const json_t *before, *after; /* results of spec_fields() */
  const json_t *kept;           /* its keys are the edits that the file does not have; may be NULL */
  bool creates;
};

/* Returns the entries after a deploy. The caller frees them. */
Model__FieldOrigins *field_origins_after(const Model__FieldOrigins *origins, const struct author *author, const struct field_change *change);
/* Returns these fields to the control of files. edits: {FIELD: the hash of its edited value}. */
void field_origins_end_edits(Model__FieldOrigins *origins, const json_t *edits);

#endif
