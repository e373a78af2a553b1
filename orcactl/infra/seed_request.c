#include "orcactl/infra/seed_request.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/file_source.h"
#include "common/json.h"
#include "orcactl/infra/seed_folder.h"
#include "orcactl/infra/seed_stream.h"

#define RECENT_FILES 32
#define RECENT_SIZE_MAX (64u << 10)
#define ROUNDS_MAX 3

/* Attaching the most recently changed small files usually saves the second request. */
static void attach_recent(const struct seed_manifest *files, struct seed_manifest *attached) {
  size_t oldest = 0;

  for (size_t i = 0; i < files->count; i++) {
    const struct seed_entry *entry = &files->entries[i];
    if (entry->type != SEED_FILE || entry->size > RECENT_SIZE_MAX)
      continue;

    if (attached->count < RECENT_FILES)
      seed_manifest_add(attached, entry);
    else if (entry->ctime_ns > attached->entries[oldest].ctime_ns)
      attached->entries[oldest] = *entry;
    else
      continue;

    for (size_t k = 0; k < attached->count; k++)
      if (attached->entries[k].ctime_ns < attached->entries[oldest].ctime_ns)
        oldest = k;
  }
  seed_manifest_sort(attached);
}

static int attach_needed(const struct seed_manifest *files, const char *bitmap, struct seed_manifest *attached, struct err *err) {
  size_t size = files->count / 8 + 4, decoded;
  AUTO_FREE uint8_t *bits = xcalloc(size, 1);
  if (crypto_from_base64(bitmap, strlen(bitmap), bits, size, &decoded) < 0)
    return err_set(err, ERR_INTERNAL, "the node's list of missing files is malformed");

  attached->count = 0;
  for (size_t i = 0; i < files->count; i++)
    if ((bits[i / 8] >> i % 8 & 1) && files->entries[i].type == SEED_FILE)
      seed_manifest_add(attached, &files->entries[i]);
  return 0;
}

/* The node verifies each file's hash. */
static int write_request(struct seed_stream *stream, const char *directory, const struct seed_document *request, struct err *err) {
  AUTO_BUF struct buf encoded = BUF_INIT(SEED_DOCUMENT_MAX);
  if (seed_document_encode(request, &encoded, err) < 0)
    return -1;
  if (seed_stream_write(stream, encoded.data + stream->sent, encoded.len - stream->sent, err) < 0)
    return -1;

  for (size_t i = 0; i < request->extra.count; i++) {
    AUTO_FREE char *path = path_join(directory, request->extra.entries[i].path);
    AUTO_CLOSE int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
      return err_errno(err, errno, "%.250s", path);
    if (seed_stream_copy(stream, fd, request->extra.entries[i].size, err) < 0)
      return -1;
  }
  return 0;
}

int seed_request_begin(struct seed_stream *stream, struct ctl *ctl, const json_t *row, struct err *err) {
  seed_stream_close(stream);
  if (seed_stream_open(stream, ctl, row, "sync", err) < 0)
    return -1;
  if (seed_stream_write(stream, SEED_MAGIC, sizeof SEED_MAGIC - 1, err) < 0)
    return -1;
  return seed_stream_flush(stream, err);
}

static json_t *exchange(struct seed_stream *stream, const char *directory, const struct seed_document *request, struct err *err) {
  if (write_request(stream, directory, request, err) < 0)
    return NULL;

  AUTO_JSON json_t *reply = NULL;
  if (seed_stream_finish(stream, "", &reply, err) < 0)
    return NULL;

  json_t *report = json_object_get(reply, "report");
  if (!*json_text(report, "version")) {
    err_set(err, ERR_INTERNAL, "the node returned no report");
    return NULL;
  }
  return json_incref(report);
}

json_t *seed_request_send(struct seed_stream *stream, const json_t *row, const char *directory, const struct seed_document *request,
                          struct err *err) {
  const Model__SeedRequest *options = request->header->request;
  AUTO(seed_manifest_free) struct seed_manifest attached = {0};
  if (!options->dry_run && !options->stored)
    attach_recent(&request->files, &attached);

  for (unsigned round = 0; round < ROUNDS_MAX; round++) {
    if (round && seed_request_begin(stream, stream->ctl, row, err) < 0)
      return NULL;

    const struct seed_document message = {.header = request->header, .files = request->files, .extra = attached};
    AUTO_JSON json_t *report = exchange(stream, directory, &message, err);
    if (!report)
      return NULL;

    /* As with a new volume, a database must not be copied while it runs. */
    bool may_copy_database = json_flag(report, "empty") || json_flag(report, "adds_database");
    if (may_copy_database && !options->stored && seed_folder_check(directory, err) < 0)
      return NULL;
    if (!*json_text(report, "needed"))
      return TAKE(report);
    if (attach_needed(&request->files, json_text(report, "needed"), &attached, err) < 0)
      return NULL;
  }

  err_set(err, ERR_CONFLICT, "the volume keeps changing during the upload: deploy again");
  return NULL;
}
