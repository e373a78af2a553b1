/* Credentials that expire soon or no longer work: the cluster's CA, API tokens in use, and registry credentials. `status`, `doctor` and alerts share
 * these findings. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_VIEWS_EXPIRY_H
#define ORCA_APISERVER_VIEWS_EXPIRY_H

#include "common/doctor/doctor.h"
#include "orca-apiserver/views/health_summary.h"

#define EXPIRY_CA_DAYS 180

enum expiry_subject { EXPIRY_OF_CA, EXPIRY_OF_TOKEN, EXPIRY_OF_REGISTRY };

struct expiry {
  enum expiry_subject subject;
  const char *kind;           /* of its alert; NULL: it is not worth one */
  const char *project, *name; /* borrowed; project "": of the cluster */
  bool temporary;             /* a token for at most a day */
  bool critical;              /* the API is about to become unreachable */
  char text[300], remedy[400];
};
typedef void expiry_fn(void *arg, const struct expiry *expiry);

/* ca_expires_ms 0: not known. */
void expiry_find(const struct api_cache *cache, int64_t ca_expires_ms, int64_t now_ms, expiry_fn *each, void *arg);

/* Adds the findings that the caller may see to the summary, and with their remedies to an open array. */
void expiry_health(const struct api_cache *cache, int64_t ca_expires_ms, int64_t now_ms, const struct api_principal *who,
                   struct health_summary *summary, struct api_json *problems);
void expiry_doctor(const struct api_cache *cache, int64_t ca_expires_ms, int64_t now_ms, struct doctor_report *report);

#endif
