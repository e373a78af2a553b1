#include "orca-agent/builds/file_sync.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "proto/buildkit.pb-c.h"

#define PIECE ((size_t)32 << 10)

/* Go's fs.FileMode has the permissions where Unix has them, and bits of its own for the rest. */
static uint32_t go_mode(mode_t mode) {
  return (mode & 0777) | (S_ISDIR(mode) ? 1u << 31 : 0) | (S_ISLNK(mode) ? 1u << 27 : 0) | (mode & S_ISUID ? 1u << 23 : 0) |
         (mode & S_ISGID ? 1u << 22 : 0) | (mode & S_ISVTX ? 1u << 20 : 0);
}

static bool add_request(struct file_sync *sync, uint32_t id) {
  if (id >= sync->count || sync->requested >= sync->count || !S_ISREG(sync->files[id].mode))
    return false;
  ARRAY_PUSH(sync->requests, sync->requested, sync->capacity) = id;
  return true;
}

bool file_sync_receive(struct file_sync *sync, const uint8_t *packet, size_t len) {
  struct err err;
  Buildkit__Packet *p = (Buildkit__Packet *)(void *)pb_unpack(&buildkit__packet__descriptor, packet, len, &err);
  bool fin = p && p->type == BUILDKIT__PACKET_TYPE__PACKET_FIN;
  bool ok = fin || (p && p->type == BUILDKIT__PACKET_TYPE__PACKET_REQUEST && add_request(sync, PB_GET(p, id, 0)));
  sync->ending |= fin;
  pb_free(p);
  return ok;
}

static void describe(const struct context_file *from, Buildkit__File *to) {
  PB_SET(to, path, ((ProtobufCBinaryData){strlen(from->path), (uint8_t *)from->path}));
  PB_SET(to, mode, go_mode(from->mode));
  PB_SET(to, size, (int64_t)(from->link ? strlen(from->link) : from->size));
  PB_SET(to, modified_ns, from->modified_s * 1000000000);
  if (from->link)
    PB_SET(to, link, ((ProtobufCBinaryData){strlen(from->link), (uint8_t *)from->link}));
}

static void next_piece(struct file_sync *sync, Buildkit__Packet *packet) {
  uint32_t id = sync->requests[sync->answered];
  const struct context_file *file = &sync->files[id];
  size_t left = file->size - sync->offset, len = left < PIECE ? left : PIECE;
  PB_SET(packet, type, BUILDKIT__PACKET_TYPE__PACKET_DATA);
  PB_SET(packet, id, id);
  if (len)
    PB_SET(packet, data, ((ProtobufCBinaryData){len, PB_BORROW(file->data + sync->offset)}));
  else
    sync->answered++;
  sync->offset = len ? sync->offset + len : 0;
}

bool file_sync_next(struct file_sync *sync, struct buf *to) {
  Buildkit__Packet packet = BUILDKIT__PACKET__INIT;
  Buildkit__File file = BUILDKIT__FILE__INIT;
  if (sync->done)
    return false;
  if (sync->answered < sync->requested) { /* before the list goes on: the receiver keeps each requested file open */
    next_piece(sync, &packet);
  } else if (sync->listed < sync->count) {
    describe(&sync->files[sync->listed++], &file);
    packet.file = &file;
  } else if (sync->listed == sync->count) {
    sync->listed++;
  } else if (sync->ending) {
    PB_SET(&packet, type, BUILDKIT__PACKET_TYPE__PACKET_FIN);
    sync->done = true;
  } else {
    return false;
  }
  pb_pack(&packet.base, to);
  return true;
}

void file_sync_fini(struct file_sync *sync) {
  free(sync->requests);
  *sync = (struct file_sync){0};
}
