/* Members: the instances of a service with `identity = true`. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_MEMBERS_H
#define ORCA_COMMON_SPEC_MEMBERS_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/model.pb-c.h"

#define MEMBERS_MAX 99u
#define MEMBER_SERVICE_MAX 60 /* letters of the service's name: NAME-N is one label of DNS */
#define MEMBER_NAME_MAX 72
#define MEMBER_SLOT_MAX 12
#define MEMBER_VARIABLE "ORCA_MEMBER"
#define MEMBER_NAME_VARIABLE "ORCA_MEMBER_NAME"

bool spec_has_members(const Model__ServiceSpec *spec);                             /* false for NULL */
void member_name(const char *service, uint32_t member, char out[MEMBER_NAME_MAX]); /* "db-2" */
uint32_t member_parse(const char *text);                                           /* 2 for "2"; 0: no member has that number */
uint32_t member_of_name(const char *service, const char *name);                    /* 2 for "db" and "DB-2"; 0: it is no such name */

/* The slot in which the member has a volume: "2". It is "" for a shared one, and for the first member's path of the host, which it has in common
 * with services without members. Returns out. */
const char *member_slot(uint32_t member, Model__VolumeStorage storage, char out[MEMBER_SLOT_MAX]);

#endif
