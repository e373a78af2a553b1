/* Roles and checks as people see them: in instances, and as what is wrong with a service. Threads: pure functions. */
#ifndef ORCA_APISERVER_VIEWS_ROLE_VIEW_H
#define ORCA_APISERVER_VIEWS_ROLE_VIEW_H

#include "common/doctor/probe.h"
#include "orca-apiserver/state/json_out.h"
#include "orca-apiserver/state/records.h"

#define ROLE_VACANT_MS 10000 /* a switchover is over sooner */
#define ROLE_TEXT_MAX 480

/* Writes "roles" and "failed_checks" of an instance. status may be NULL. */
void role_view_json(const struct api_cache *cache, const Model__Instance *instance, const Model__InstanceStatus *status, struct api_json *json);

/* Since when no instance has had the role that the service's own name follows; 0: one has it, or none has to. */
int64_t role_vacant_since(const struct api_cache *cache, const Model__Service *service);

struct failed_check {
  const char *name;         /* borrowed from the cache */
  size_t instances;         /* on which it fails */
  char text[ROLE_TEXT_MAX]; /* "the check archive fails on shop/db.2 and 1 more: http 503 from /archive: no bucket" */
};
/* The checks that fail on wanted instances of the service, each once. Returns how many; more than `size` are left out. */
size_t failed_checks_of(const struct api_cache *cache, const Model__Service *service, struct failed_check *list, size_t size);

/* Adds vacant roles and failed checks of all services. */
void role_view_doctor(struct doctor_report *report, const struct api_cache *cache, int64_t now_ms);

#endif
