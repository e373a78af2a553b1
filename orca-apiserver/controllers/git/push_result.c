#include "orca-apiserver/controllers/git/push_result.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/rest/own_request.h"
#include "orca-apiserver/state/failed_output.h"
#include "orca-apiserver/state/route_claims.h"

void push_explain_failure(int status, const json_t *answer, char out[400]) {
  size_t i;
  json_t *one;
  snprintf(out, 400, "the deploy ended without a result");
  if (status >= 400)
    own_request_refusal(answer, out);
  json_array_foreach(json_object_get(answer, "services"), i, one) {
    const char *state = json_text(one, "state"), *note = json_as_text(json_array_get(json_object_get(answer, "notes"), 0));
    if (json_flag(one, "ok") || strcmp(state, "returned") == 0 || strcmp(state, "not_returned") == 0)
      continue;
    char *text = xasprintf("%s is %s%s%s%s%s%s", json_text(one, "service"), state, *json_text(one, "reason") ? ": " : "", json_text(one, "reason"),
                           json_flag(answer, "returned") ? "; the entire atomic deploy was rolled back" : "", *note ? "; " : "", note);
    api_message_copy(out, 400, text);
    free(text);
    return;
  }
}

bool push_has_earlier_failure(const struct api_cache *cache, const json_t *hashes, char out[400]) {
  const Model__GitState *state = git_state(cache, NULL);
  for (size_t i = 0; state && i < state->n_unchanged; i++) {
    if (!json_object_get(hashes, state->unchanged[i])) /* its Compose profile is inactive */
      continue;

    const Model__Service *service = service_by_id(cache, state->unchanged[i]);
    const Model__Revision *wanted = service ? api_cache_revision(cache, service->project, service->name, service->revision) : NULL;
    if (!wanted || service->stopped || strcmp(PB_STR(wanted->created_by), GIT_ACTOR) != 0 ||
        !api_revision_failed(cache, service->project, service->name, service->revision))
      continue;
    snprintf(out, 400, "%.130s failed in an earlier commit and is unchanged in this one: run `orcactl git deploy` to retry", state->unchanged[i]);
    return true;
  }
  return false;
}

bool push_has_returned_service(const json_t *answer) {
  json_each(service, json_object_get(answer, "services")) {
    if (strcmp(json_text(service, "state"), "returned") == 0)
      return true;
  }
  return false;
}
