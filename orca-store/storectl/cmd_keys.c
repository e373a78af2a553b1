/* keys: all keys as a file that any backend of the store can save and load. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-store/storectl/storectl.h"

#define RECORD_MAX ((size_t)9 << 20)
#define OPS_MAX 500
#define BYTES_MAX ((size_t)1 << 20) /* of one transaction; etcd takes 1.5 MiB unless told otherwise */

struct saving {
  sctl_keep_fn *keep;
  void *arg;
  uint64_t revision, count;
  struct buf last; /* the key after which the next range begins */
  bool more;
};

/* ---- save ---- */

static int write_range(struct sctl *ctl, const Store__Reply *reply) {
  struct saving *f = ctl->data;
  const Store__RangeReply *r = reply->range;
  struct buf record = BUF_INIT(RECORD_MAX);
  f->revision = f->revision ? f->revision : PB_GET(r, revision, 0);
  f->more = PB_GET(r, more, false) && r->n_kvs;
  for (size_t i = 0; i < r->n_kvs; i++) {
    const Store__KeyValue *kv = r->kvs[i];
    if (PB_GET(kv, lease, 0)) /* it would end with its owner */
      continue;
    buf_reset(&record);
    bool ok = pb_pack(&kv->base, &record) == 0;
    const uint8_t head[4] = {(uint8_t)(record.len >> 24), (uint8_t)(record.len >> 16), (uint8_t)(record.len >> 8), (uint8_t)record.len};
    if (!ok || f->keep(f->arg, head, sizeof head) < 0 || f->keep(f->arg, record.data, record.len) < 0) {
      buf_free(&record);
      return 1;
    }
    f->count++;
  }
  buf_free(&record);
  buf_reset(&f->last);
  if (f->more)
    buf_add(&f->last, r->kvs[r->n_kvs - 1]->key.data, r->kvs[r->n_kvs - 1]->key.len);
  buf_add_byte(&f->last, 0);
  return buf_failed(&f->last) ? 1 : 0;
}

/* The keys behind `last`. */
static int read_range(struct sctl *ctl, const struct buf *last, uint64_t revision, uint64_t limit, sctl_show_fn *show) {
  static uint8_t end[1] = {0};
  Store__Call call = STORE__CALL__INIT;
  Store__RangeRequest r = STORE__RANGE_REQUEST__INIT;
  r.has_key = r.has_range_end = 1;
  r.key = (ProtobufCBinaryData){last->len, last->data};
  r.range_end = (ProtobufCBinaryData){1, end};
  if (revision)
    PB_SET(&r, revision, revision);
  if (limit)
    PB_SET(&r, limit, limit);
  call.body_case = STORE__CALL__BODY_RANGE;
  call.range = &r;
  return sctl_call(ctl, &call, show);
}

int sctl_keys_save(struct sctl *ctl, sctl_keep_fn *keep, void *arg, uint64_t *ret_count) {
  struct saving f = {.keep = keep, .arg = arg, .last = BUF_INIT(8192)};
  int rc = buf_add_byte(&f.last, 0) < 0 || keep(arg, SCTL_KEYS_HEADER, strlen(SCTL_KEYS_HEADER)) < 0;
  ctl->data = &f;
  do
    rc = rc ? rc : read_range(ctl, &f.last, f.revision, 0, write_range);
  while (rc == 0 && f.more);
  ctl->data = NULL;
  buf_free(&f.last);
  *ret_count = f.count;
  return rc;
}

static int keep_in_file(void *file, const void *data, size_t len) {
  return fwrite(data, 1, len, file) == len ? 0 : -1;
}

static int save(struct sctl *ctl, const char *path) {
  struct err err;
  uint64_t count = 0;
  int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  FILE *file = fd < 0 ? NULL : fdopen(fd, "w");
  if (!file) {
    err_errno(&err, errno, "%s", path);
    return sctl_fail(&err);
  }
  int rc = sctl_keys_save(ctl, keep_in_file, file, &count);
  bool written = fflush(file) == 0 && fsync(fd) == 0 && !ferror(file);
  if (fclose(file) != 0 || !written || rc) {
    unlink(path);
    err_set(&err, ERR_IO, "%s: not saved", path);
    return sctl_fail(&err);
  }
  printf("%" PRIu64 " keys\n", count);
  return 0;
}

/* ---- load ---- */

static int find_any(struct sctl *ctl, const Store__Reply *reply) {
  struct err err;
  (void)ctl;
  if (!reply->range->n_kvs)
    return 0;
  err_set(&err, ERR_CONFLICT, "the store is not empty: load the keys into an empty store before starting the other daemons");
  return sctl_fail(&err);
}

static int taken(struct sctl *ctl, const Store__Reply *reply) {
  (void)ctl;
  return PB_GET(reply->txn, succeeded, false) ? 0 : 1;
}

static int send_txn(struct sctl *ctl, void *arg, const Store__Call *txn) {
  (void)arg;
  return sctl_call(ctl, txn, taken);
}

/* NULL when it is damaged. */
static Store__KeyValue *read_record(FILE *file, uint64_t left, size_t *ret_len) {
  uint8_t head[4];
  struct err err;
  if (left < sizeof head || fread(head, 1, sizeof head, file) != sizeof head)
    return NULL;
  size_t len = (size_t)head[0] << 24 | (size_t)head[1] << 16 | (size_t)head[2] << 8 | head[3];
  uint8_t *data = len && len <= RECORD_MAX && len <= left - sizeof head ? xmalloc(len) : NULL;
  Store__KeyValue *kv =
      data && fread(data, 1, len, file) == len ? (Store__KeyValue *)pb_unpack(&store__key_value__descriptor, data, len, &err) : NULL;
  free(data);
  *ret_len = len + sizeof head;
  return kv;
}

/* Puts the keys, and frees them. */
static int put_all(struct sctl *ctl, Store__KeyValue **kvs, size_t n, sctl_txn_fn *take, void *arg) {
  Store__Call call = STORE__CALL__INIT;
  Store__TxnRequest txn = STORE__TXN_REQUEST__INIT;
  Store__Op ops[OPS_MAX], *list[OPS_MAX];
  Store__Put puts[OPS_MAX];
  for (size_t i = 0; i < n; i++) {
    store__op__init(list[i] = &ops[i]);
    store__put__init(&puts[i]);
    puts[i].has_key = puts[i].has_value = 1;
    puts[i].key = kvs[i]->key;
    puts[i].value = kvs[i]->value;
    ops[i].op_case = STORE__OP__OP_PUT;
    ops[i].put = &puts[i];
  }
  txn.n_success = n;
  txn.success = list;
  call.body_case = STORE__CALL__BODY_TXN;
  call.txn = &txn;
  int rc = n ? take(ctl, arg, &call) : 0;
  for (size_t i = 0; i < n; i++)
    store__key_value__free_unpacked(kvs[i], NULL);
  return rc;
}

int sctl_keys_load(struct sctl *ctl, FILE *file, uint64_t size, sctl_txn_fn *take, void *arg, uint64_t *ret_count) {
  Store__KeyValue *kvs[OPS_MAX];
  char header[sizeof SCTL_KEYS_HEADER];
  size_t n = 0, bytes = 0, len = 0;
  uint64_t count = 0, left = size - strlen(SCTL_KEYS_HEADER);
  struct err err;
  if (size < strlen(SCTL_KEYS_HEADER) || !fgets(header, sizeof header, file) || strcmp(header, SCTL_KEYS_HEADER) != 0) {
    err_set(&err, ERR_INVALID, "the file was not created by `keys save`");
    return sctl_fail(&err);
  }
  int rc = 0;
  for (; rc == 0 && left; left -= len, count++) {
    Store__KeyValue *kv = read_record(file, left, &len);
    if (!kv) {
      err_set(&err, ERR_CORRUPT, "the file is corrupt after %" PRIu64 " keys", count);
      rc = sctl_fail(&err);
      break;
    }
    if (n == OPS_MAX || bytes + len > BYTES_MAX) {
      rc = put_all(ctl, kvs, n, take, arg);
      n = bytes = 0;
    }
    kvs[n++] = kv;
    bytes += len;
  }
  int last = put_all(ctl, kvs, n, take, arg);
  *ret_count = count;
  return rc ? rc : last;
}

int sctl_keys_send(struct sctl *ctl, FILE *file, uint64_t size) {
  static uint8_t first[1] = {0};
  const struct buf from = {.data = first, .len = 1};
  uint64_t count = 0;
  int rc = read_range(ctl, &from, 0, 1, find_any);
  if (rc || (rc = sctl_keys_load(ctl, file, size, send_txn, NULL, &count)))
    return rc;
  printf("%" PRIu64 " keys\n", count);
  return 0;
}

static int load(struct sctl *ctl, const char *path) {
  struct stat st;
  struct err err;
  FILE *file = fopen(path, "re");
  if (!file || fstat(fileno(file), &st) < 0) {
    err_errno(&err, errno, "%s", path);
    if (file)
      (void)fclose(file);
    return sctl_fail(&err);
  }
  int rc = sctl_keys_send(ctl, file, (uint64_t)st.st_size);
  (void)fclose(file);
  return rc;
}

int sctl_keys(struct sctl *ctl) {
  if (ctl->argc == 2 && strcmp(ctl->argv[0], "save") == 0)
    return save(ctl, ctl->argv[1]);
  if (ctl->argc == 2 && strcmp(ctl->argv[0], "load") == 0)
    return load(ctl, ctl->argv[1]);
  return sctl_usage("keys: save FILE, or load FILE");
}
