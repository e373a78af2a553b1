#include "orca-apiserver/views/backup_view.h"

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/views/verification_view.h"

static void verification_json(const Model__Backup *b, struct api_json *json) {
  AUTO_FREE char *summary = verification_summary(b);
  api_json_str(json, "depth", verification_depth(b));
  api_json_str(json, "summary", summary);
  api_json_strings(json, "checks", b->verify->checks, b->verify->n_checks);
  api_json_u64(json, "recovery_ms", b->verify->recovery_ms);
}

static void use_json(const char *key, const Model__Backup *b, const Model__BackupUse *use, struct api_json *json) {
  if (!use) {
    api_json_null(json, key);
    return;
  }
  api_json_object(json, key);
  api_json_time(json, "requested", use->requested_ms);
  api_json_time(json, "ended", use->ended_ms);
  AUTO_FREE char *error = use->start_error ? xasprintf("the data was restored, but %s", use->start_error) : xstrdup(PB_STR(use->error));
  api_json_str(json, "error", use->ended_ms ? error : "");
  api_json_str(json, "note", PB_STR(use->note));
  api_json_str(json, "by", PB_STR(use->by));
  api_json_str(json, "to", PB_STR(use->to));
  api_json_str(json, "node", PB_STR(use->done_on));
  api_json_strings(json, "kept", use->kept, use->n_kept);
  if (use == b->verify)
    verification_json(b, json);
  api_json_object_end(json);
}

static void copies_json(const Model__Backup *b, struct api_json *json) {
  api_json_array(json, "targets");
  for (size_t i = 0; i < b->n_copies; i++) {
    api_json_object(json, NULL);
    api_json_str(json, "target", PB_STR(b->copies[i]->target));
    api_json_str(json, "snapshot", backup_copy_is_usable(b->copies[i]) ? b->copies[i]->snapshot : "");
    api_json_str(json, "error", PB_STR(b->copies[i]->error));
    api_json_object_end(json);
  }
  api_json_array_end(json);
}

static const char *state_of(const Model__Backup *b, bool running) {
  if (!b->ended_ms)
    return running ? "running" : "waiting";
  return *PB_STR(b->error) ? "failed" : !backup_is_restorable(b) ? "missing" : b->gap ? "incomplete" : "complete";
}

static const char *method_of(const Model__Backup *b) {
  static const char *const names[] = {[MODEL__BACKUP_METHOD__METHOD_UNKNOWN] = "",
                                      [MODEL__BACKUP_METHOD__METHOD_SNAPSHOT] = "snapshot",
                                      [MODEL__BACKUP_METHOD__METHOD_DUMP] = "dump",
                                      [MODEL__BACKUP_METHOD__METHOD_HOOKS] = "hooks",
                                      [MODEL__BACKUP_METHOD__METHOD_LIVE] = "live"};
  return (size_t)b->method < sizeof names / sizeof *names ? names[b->method] : "";
}

void backup_json(const struct api_cache *cache, const Model__Backup *b, const struct backup_progress *progress, struct api_json *json) {
  char id[BACKUP_ID_MAX];
  backup_id(b, id);
  api_json_str(json, "id", id);
  api_json_str(json, "project", PB_STR(b->project));
  api_json_str(json, "service", PB_STR(b->service));
  api_json_str(json, "state", state_of(b, progress && progress->running));
  api_json_str(json, "incomplete", backup_gap_reason(b));
  AUTO_FREE char *warning = verification_warning(cache, b);
  api_json_str(json, "restore_warning", warning);
  api_json_bool(json, "excludes", b->gap == MODEL__BACKUP_GAP__GAP_EXCLUDED);
  api_json_str(json, "slot", backup_restore_slot(cache, b));
  uint32_t member = b->n_volumes ? volume_slot_member(cache, b->project, b->volumes[0], backup_restore_slot(cache, b)) : 0;
  if (member)
    api_json_u64(json, "member", member);
  api_json_bool(json, "by_command", b->by_command);
  api_json_str(json, "method", method_of(b));
  api_json_str(json, "engine", PB_STR(b->engine));
  api_json_u64(json, "pause_ms", b->pause_ms);
  api_json_str(json, "name", PB_STR(b->own_name));
  api_json_bool(json, "newest", backup_is_newest_whole(cache, b));
  api_json_str(json, "by", PB_STR(b->by));
  api_json_time(json, "requested", b->requested_ms);
  api_json_time(json, "ended", b->ended_ms);
  api_json_str(json, "error", PB_STR(b->error));
  api_json_str(json, "node", PB_STR(b->node));
  api_json_strings(json, "volumes", b->volumes, b->n_volumes);
  copies_json(b, json);
  api_json_u64(json, "size", b->size);
  api_json_u64(json, "added", b->added);
  use_json("restore", b, b->restore, json);
  use_json("verify", b, b->verify, json);
  if (!progress) {
    api_json_null(json, "progress");
    return;
  }
  api_json_object(json, "progress");
  api_json_str(json, "step", progress->step);
  api_json_u64(json, "percent", progress->percent);
  api_json_object_end(json);
}

void backup_summary_json(const struct api_cache *cache, const char *project, const char *service, struct api_json *json) {
  struct backup_summary s;
  backup_summary(cache, project, service, &s);
  if (!s.newest) {
    api_json_null(json, "backup");
    return;
  }
  api_json_object(json, "backup");
  api_json_time(json, "last", s.complete ? s.complete->ended_ms : 0);
  api_json_str(json, "error", PB_STR(s.newest->error));
  api_json_time(json, "proven", s.proven ? s.proven->verify->ended_ms : 0);
  api_json_str(json, "proven_depth", verification_depth(s.proven));
  api_json_str(json, "proof_error", s.unproven ? PB_STR(s.unproven->verify->error) : "");
  api_json_object_end(json);
}
