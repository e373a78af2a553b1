/* Requests and answers of store.proto as those of etcd's API. Every key has the prefix there. The results own their memory: free them with
 * protobuf_c_message_free_unpacked(). Threads: pure functions. */
#ifndef ORCA_STORE_ETCD_CONVERT_H
#define ORCA_STORE_ETCD_CONVERT_H

#include "proto/etcd.pb-c.h"
#include "proto/store.pb-c.h"

#define CONVERT_RANGE_MAX 2000 /* keys of one answer where the caller has set no limit */

Etcd__RangeRequest *convert_range(const char *prefix, const Store__RangeRequest *from);
/* marker: a key of its own that is written with the changes, bound to the lease. A transaction whose marker is there changes nothing: it is repeated,
 * and convert_txn_reply() tells how it ended the first time, without the answers of its operations. */
Etcd__TxnRequest *convert_txn(const char *prefix, const Store__TxnRequest *from, const char *marker, int64_t lease);

/* Answers. Ranges beyond 6 MiB are cut, with `more`. */
Store__RangeReply *convert_range_reply(const char *prefix, const Etcd__RangeResponse *from);
Store__TxnReply *convert_txn_reply(const char *prefix, const Etcd__TxnResponse *from); /* NULL: not an answer to convert_txn() */
/* prefix_len: bytes to remove from the key. */
Store__KeyValue *convert_key_value(size_t prefix_len, const Etcd__KeyValue *from);

#endif
