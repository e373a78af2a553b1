#include "orca-apiserver/deploy/build_request.h"

#include "common/bus/pb.h"
#include "orca-apiserver/state/build_records.h"

static uint64_t add(struct api *api, const Model__ServiceSpec *spec, const char *by, char *master, struct storec_txn *txn) {
  char key[KEY_MAX];
  Model__Build *record = build_record_new(&api->cache, spec, by, api_now_ms(api));
  uint64_t number = record->number;
  Model__Build led = *record; /* shares its texts */
  led.master = master;
  key_numbered(key, KEY_BUILDS, spec->project, spec->name, number);
  storec_if_mod_revision(txn, key, 0);
  storec_put_message(txn, key, &led.base, 0);
  model__build__free_unpacked(record, NULL);
  return number;
}

uint64_t build_request(struct api *api, const Model__Service *service, const char *by, struct storec_txn *txn, struct err *err) {
  const Model__ServiceSpec *spec = build_spec(&api->cache, service);
  const Model__Build *last = api_build_get(&api->cache, service->project, service->name, 0, NULL);
  if (!spec || !*PB_STR(spec->build->repo)) {
    err_set(err, ERR_UNPROCESSABLE, "%s/%s has no repository to build, or is stopped: [service.build] repo", service->project, service->name);
    return 0;
  }
  if (last && last->state == MODEL__BUILD_STATE__BUILD_QUEUED && !*PB_STR(last->commit) && !*PB_STR(last->master))
    return last->number; /* it fetches the newest commit */
  return add(api, spec, by, NULL, txn);
}

uint64_t build_request_of_files(struct api *api, const Model__Service *service, const char *by, struct storec_txn *txn, struct err *err) {
  const Model__ServiceSpec *spec = build_spec(&api->cache, service);
  if (!spec)
    err_set(err, ERR_UNPROCESSABLE, "%s/%s is not built by the cluster, or is stopped: write [service.build] instead of `image`", service->project,
            service->name);
  return spec ? add(api, spec, by, api->config->name, txn) : 0;
}
