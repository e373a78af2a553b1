#include "orca-apiserver/helpers/git/registry_tags.h"

#include <stdio.h>

#include "common/json.h"
#include "common/registry_client.h"

#define REQUEST_MS 20000L
#define ANSWER_MAX ((size_t)4 << 20)
#define PAGES_MAX 1000 /* some registries give 100 tags a page */
#define TAGS_MAX 100000u

static int read_tags(const json_t *request, json_t *tags, struct err *err) {
  static const struct registry_want want = {.max = ANSWER_MAX, .ms = REQUEST_MS, .redirects = true};
  struct registry registry;
  char path[REGISTRY_URL_MAX];
  registry_init(&registry, json_text(request, "registry"), json_text(request, "username"), json_text(request, "password"));
  snprintf(path, sizeof path, "/v2/%.300s/tags/list?n=1000", json_text(request, "path"));
  for (int page = 0; *path; page++) {
    if (page == PAGES_MAX || json_array_size(tags) >= TAGS_MAX) /* the newest may be among the rest */
      return err_set(err, ERR_TOO_LARGE, "%s lists more than %u tags or %d pages: deploy new versions with a webhook", registry.url, TAGS_MAX,
                     PAGES_MAX);
    struct registry_answer a = {0};
    int rc = registry_fetch(&registry, path, &want, &a, err);
    json_t *body = rc == 0 ? json_loadb(buf_str(&a.body), a.body.len, 0, NULL) : NULL;
    if (rc == 0 && !json_is_object(body))
      rc = err_set(err, ERR_INVALID, "%s: the response is not a list of tags", registry.url);
    if (rc == 0 && json_is_array(json_object_get(body, "tags")))
      json_array_extend(tags, json_object_get(body, "tags"));
    json_decref(body);
    buf_free(&a.body);
    if (rc < 0)
      return -1;
    snprintf(path, sizeof path, "%s", a.next);
  }
  return 0;
}

json_t *registry_tags_read(const json_t *request) {
  struct err err;
  json_t *tags = json_array();
  if (tags && read_tags(request, tags, &err) == 0)
    return json_pack("{s:o}", "tags", tags);
  json_decref(tags);
  return json_pack("{s:s}", "error", tags ? err.msg : "not enough memory for a list of tags");
}
