#include "orca-apiserver/streams/member_query.h"

#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/state/members.h"

int member_query(const struct api_request *r, const char *project, const char *name, uint32_t *ret, struct err *err) {
  const char *text = api_request_query(r, "member");
  const Model__Service *service = api_cache_service(&r->api->cache, project, name, NULL);
  *ret = text ? member_parse(text) : 0;
  if (!text)
    return 0;
  if (!*ret)
    return err_set(err, ERR_INVALID, "member: expected a positive number");
  if (api_request_query(r, "instance") || api_request_flag(r, "previous") || api_request_flag(r, "requests") || api_request_flag(r, "release"))
    return err_set(err, ERR_INVALID, "member: cannot be combined with instance, previous, requests or release");
  if (!spec_has_members(api_service_spec(&r->api->cache, service)))
    return err_set(err, ERR_UNPROCESSABLE, "%s/%s has no members because it is not a stateful service (identity = true): specify an instance",
                   project, name);
  if (*ret > service->replicas && !member_instance(&r->api->cache, service, *ret))
    return err_set(err, ERR_NOT_FOUND, "%s/%s has no member %u: it has %u", project, name, *ret, service->replicas);
  return 0;
}
