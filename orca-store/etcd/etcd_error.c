#include "orca-store/etcd/etcd_error.h"

#include <string.h>

#include "orca-store/etcd/grpc.h"

int etcd_error(int status, const char *why, struct err *err) {
  if (strstr(why, "too many operations") || strstr(why, "request is too large"))
    return err_set(err, ERR_TOO_LARGE, "etcd: %s: start etcd with --max-txn-ops=20000 --max-request-bytes=10485760", why);
  switch (status) {
  case GRPC_OUT_OF_RANGE:
    return err_set(err, strstr(why, "future") ? ERR_INVALID : ERR_COMPACTED, "etcd: %s", why);
  case GRPC_NOT_FOUND:
    return err_set(err, ERR_NOT_FOUND, "etcd: %s", why);
  case GRPC_INVALID:
    return err_set(err, ERR_INVALID, "etcd: %s", why);
  case GRPC_PRECONDITION:
    return err_set(err, ERR_CONFLICT, "etcd: %s", why);
  case GRPC_EXHAUSTED:
    return err_set(err, ERR_NO_SPACE, "etcd: %s: compact and defragment it with etcdctl, then disarm its alarm", why);
  case GRPC_DENIED:
  case GRPC_UNAUTHENTICATED:
    return err_set(err, ERR_DENIED, "etcd: %s: set [store] cert and key to a client with write access to the prefix", why);
  default:
    return err_set(err, ERR_UNAVAILABLE, "etcd: %s", *why ? why : "no response");
  }
}
