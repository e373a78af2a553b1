/* orca-storectl: gives operators direct access to the store, like etcdctl. One verb, one function; the table is in main.c.
 * Threads: one. Exit codes: 0 done; 1 failed or, for a txn, decided against; 2 wrong usage. */
#ifndef ORCA_STORE_STORECTL_STORECTL_H
#define ORCA_STORE_STORECTL_STORECTL_H

#include <stdbool.h>
#include <stdio.h>

#include "common/buf.h"
#include "common/bus/bus.h"
#include "common/spec/node_config.h"
#include "common/storec/storec.h"

struct sctl {
  /* Options. */
  bool json, prefix, keys_only, serializable, reads, force, require_quorum;
  uint64_t revision, limit, clients, outstanding, total, value_size, lease;
  int64_t timeout_ns;
  int argc; /* what follows the verb */
  char **argv;
  void *data; /* the verb's own */

  struct node_config config;
  struct loop *loop;
  struct bus *bus;
  struct storec *store;
  bool done;
  int rc;
};

/* What `snapshot save` puts behind the store's bytes: by it `snapshot restore` knows that they are whole, and of its own cluster. */
#define SCTL_TRAILER_MAGIC "orcasnap"
struct sctl_trailer {
  char magic[8];
  uint8_t cluster[16]; /* of the SHA-256 of the cluster's id */
  uint8_t sha256[32];  /* of what is before */
};

/* Files of `keys save`, also as the content of `snapshot save` where the backend is etcd. Then for each key 4 bytes, its length, and a packed
 * KeyValue. */
#define SCTL_KEYS_HEADER "orca keys 1\n"
typedef int sctl_keep_fn(void *arg, const void *data, size_t len); /* writes what is saved; -1 ends it */
int sctl_keys_save(struct sctl *ctl, sctl_keep_fn *keep, void *arg, uint64_t *ret_count);
typedef int sctl_txn_fn(struct sctl *ctl, void *arg, const Store__Call *txn); /* takes some keys; an exit code */
int sctl_keys_load(struct sctl *ctl, FILE *file, uint64_t size, sctl_txn_fn *take, void *arg, uint64_t *ret_count);
int sctl_keys_send(struct sctl *ctl, FILE *file, uint64_t size); /* into the running store, which must be empty; prints how many */

/* Waits until the local member has applied every committed write. Returns 1 then, 0 with err if no leader confirms them, or -1. */
int sctl_catch_up(struct sctl *ctl, struct err *err);

int sctl_range(struct sctl *ctl);
int sctl_put(struct sctl *ctl);
int sctl_del(struct sctl *ctl);
int sctl_txn(struct sctl *ctl);
int sctl_watch(struct sctl *ctl);
int sctl_lease(struct sctl *ctl);
int sctl_compact(struct sctl *ctl);
int sctl_status(struct sctl *ctl);
int sctl_snapshot(struct sctl *ctl);
int sctl_restore(struct sctl *ctl, const char *file);           /* what follows `snapshot` */
int sctl_restore_keys(struct sctl *ctl, int fd, uint64_t size); /* what sctl_keys_save() wrote */
int sctl_migrate(struct sctl *ctl);
int sctl_keys(struct sctl *ctl);
int sctl_verify(struct sctl *ctl);
int sctl_bench(struct sctl *ctl);
int sctl_members(struct sctl *ctl);
int sctl_transfer(struct sctl *ctl);

int sctl_fail(const struct err *err);    /* prints, 1 */
int sctl_usage(const char *text);        /* prints, 2 */
void sctl_end(struct sctl *ctl, int rc); /* call it from a callback: ends sctl_wait() */
int sctl_wait(struct sctl *ctl);         /* runs the loop until sctl_end(). Returns the exit code */
/* Sends one call, waits, and prints the reply with show(). */
typedef int sctl_show_fn(struct sctl *ctl, const Store__Reply *reply);
int sctl_call(struct sctl *ctl, const Store__Call *call, sctl_show_fn *show);

/* Prints a key or value: text unchanged, other bytes as \xNN. */
void sctl_print_bytes(FILE *to, const ProtobufCBinaryData *b);
void sctl_print_json_bytes(FILE *to, const ProtobufCBinaryData *b); /* a JSON string; of bytes that are not text, base16 behind "hex:" */
/* Sets the key and, with --prefix, the end of its range. The caller frees both. */
void sctl_key_range(struct sctl *ctl, const char *key, ProtobufCBinaryData *ret_key, ProtobufCBinaryData *ret_end);
int sctl_number(const char *text, int base, uint64_t *ret);      /* -1 when it is not one */
int sctl_read_config(const char *file, struct node_config *ret); /* prints its faults, -1 */
int sctl_read_stdin(struct buf *to);

#endif
