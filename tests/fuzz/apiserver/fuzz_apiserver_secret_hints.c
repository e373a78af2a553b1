/* The secret hints of a Compose deploy, applied to a deployed service. Whatever they contain, a variable with its own value stays unchanged. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/import/secret_hints.h"
#include "common/spec/pairs.h"
#include "orca-apiserver/deploy/deployed_secrets.h"
#include "orca-apiserver/deploy/origins/declared_spec.h"
#include "orca-apiserver/deploy/edits/unset_variables.h"
#include "tests/fuzz/fuzz.h"

#define SERVICE(env) "[[service]]\nname = 'web'\nimage = 'web:1'\nenv = { OWN = 'own', " env " }\n"

static void parse(const char *text, struct spec_set *set) {
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  if (spec_parse_services("service.toml", text, strlen(text), "shop", set, &faults) < 0)
    abort();
}

static void put(struct api_cache *cache, const char *key, const ProtobufCMessage *record) {
  struct err err;
  if (api_cache_put_message(cache, key, record, 1, &err) < 0)
    abort();
}

static void put_deployed(struct api_cache *cache, Model__ServiceSpec *spec) {
  Model__Service service = MODEL__SERVICE__INIT;
  service.project = spec->project;
  service.name = spec->name;
  PB_SET(&service, revision, 1);
  put(cache, KEY_SERVICES "shop/web", &service.base);

  char key[KEY_MAX];
  Model__Revision revision = MODEL__REVISION__INIT;
  revision.spec = spec;
  PB_SET(&revision, number, 1);
  key_numbered(key, KEY_REVISIONS, "shop", "web", 1);
  put(cache, key, &revision.base);

  Model__Secret secret = MODEL__SECRET__INIT;
  secret.project = spec->project;
  secret.name = PB_BORROW("P");
  PB_SET(&secret, version, 1);
  key_secret(key, "shop", "P");
  put(cache, key, &secret.base);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  AUTO(spec_set_free) struct spec_set deployed = {0};
  AUTO(api_cache_fini) struct api_cache cache = {0};
  parse(SERVICE("URL = 'db://u:${secrets.P}@db', OMITTED = '${secrets.P}', RENAMED = '${secrets.P}', HOST = 'db'"), &deployed);
  put_deployed(&cache, deployed.services[0]);

  AUTO(spec_set_free) struct spec_set sent = {0};
  AUTO_FREE char *hints = xstrndup((const char *)data, size);
  parse(SERVICE("URL = 'db://u:@db', RENAMED = '${secrets.Q}', HOST = 'localhost'"), &sent);
  sent.initial_secrets = json_pack("{s:{s:s}}", SECRET_HINTS, "shop", hints);

  deployed_secrets_keep(&cache, NULL, &sent);
  if (strcmp(spec_env(sent.services[0], "OWN"), "own") != 0)
    abort();

  AUTO_JSON json_t *before = declared_fields(deployed.services[0], NULL);
  AUTO_JSON json_t *after = declared_fields(sent.services[0], NULL);
  AUTO_JSON json_t *messages = allocated(json_array());
  unset_variables_report(&sent, sent.services[0], &(struct field_change){.before = before, .after = after}, messages);
  return 0;
}
