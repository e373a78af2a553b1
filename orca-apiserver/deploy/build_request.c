#include "orca-apiserver/deploy/build_request.h"

#include "common/bus/pb.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/checkpoints/manual_rollbacks.h"
#include "orca-apiserver/state/repositories/repository_link.h"

/* inputs: NULL unless it is for a deploy to come. */
static uint64_t add(struct record_writer *writer, const Model__ServiceSpec *spec, const char *by, const char *master, const Model__Build *inputs,
                    struct storec_txn *txn) {
  char key[KEY_MAX];
  Model__Build *record = build_record_new(writer->cache, spec, by, writer_now_ms(writer));
  uint64_t number = record->number;
  Model__Build led = *record; /* shares its texts */
  led.master = PB_BORROW(master);
  if (inputs) {
    led.sources = inputs->sources;
    led.bases = inputs->bases;
    led.n_bases = inputs->n_bases;
    led.spec = inputs->spec;
    led.commit = inputs->commit;
    led.subject = inputs->subject;
    led.known_hosts = inputs->known_hosts;
  }
  key_numbered(key, KEY_BUILDS, spec->project, spec->name, number);
  storec_if_mod_revision(txn, key, 0);
  storec_put_message(txn, key, &led.base, 0);
  model__build__free_unpacked(record, NULL);
  return number;
}

uint64_t build_request(struct record_writer *writer, const char *project, const char *name, const char *by, struct storec_txn *txn, struct err *err) {
  const Model__ServiceSpec *spec = build_spec(writer->cache, project, name);
  const Model__Build *last = api_build_get(writer->cache, project, name, 0, NULL);
  if (spec && !*PB_STR(spec->build->repo) && repository_owns(repository_link_get(writer->cache, project, NULL), name)) {
    err_set(err, ERR_UNPROCESSABLE, "%s/%s is built with the other services of its repository: run `orcactl repo sync -p %s`", project, name,
            project);
    return 0;
  }
  if (!spec || !*PB_STR(spec->build->repo)) {
    err_set(err, ERR_UNPROCESSABLE,
            "%s/%s has no repository to build, or is stopped: set [service.build] repo, or build local files with `orcactl deploy`", project, name);
    return 0;
  }

  bool is_queued = last && last->state == MODEL__BUILD_STATE__BUILD_QUEUED && !*PB_STR(last->commit) && !*PB_STR(last->master);
  if (is_queued && !manual_rollback_since(writer->cache, project, name, last->created_ms))
    return last->number; /* it fetches the newest commit */
  return add(writer, spec, by, NULL, NULL, txn);
}

uint64_t build_request_of_files(struct record_writer *writer, const char *project, const char *name, const char *by, const char *master,
                                struct storec_txn *txn, struct err *err) {
  const Model__ServiceSpec *spec = build_spec(writer->cache, project, name);
  if (!spec)
    err_set(err, ERR_UNPROCESSABLE, "%s/%s is not built by the cluster, or is stopped: use [service.build] instead of `image`", project, name);
  return spec ? add(writer, spec, by, master, NULL, txn) : 0;
}

uint64_t build_request_for_deploy(struct record_writer *writer, const Model__ServiceSpec *spec, const Model__Build *inputs, const char *by,
                                  const char *master, struct storec_txn *txn) {
  return add(writer, spec, by, master, inputs, txn);
}
