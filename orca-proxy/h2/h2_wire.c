#include "orca-proxy/h2/h2_wire.h"

#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

#include "orca-proxy/h2/h2.h"

#define FRAME_MAX 17408 /* bytes that nghttp2 gives at once */
#define BATCH_US 500    /* that frames may wait for others */

static void *allocate(size_t size, void *recycler) {
  return recycler_get(recycler, size);
}

static void *allocate_zeroed(size_t count, size_t size, void *recycler) {
  size_t total;
  return ckd_mul(&total, count, size) ? NULL : recycler_get_zeroed(recycler, total);
}

static void *reallocate(void *memory, size_t size, void *recycler) {
  (void)recycler;
  return realloc(memory, size);
}

static void release(void *memory, void *recycler) {
  recycler_put(recycler, memory);
}

nghttp2_mem h2_allocator(struct worker *w) {
  return (nghttp2_mem){.mem_user_data = &w->h2_memory, .malloc = allocate, .calloc = allocate_zeroed, .realloc = reallocate, .free = release};
}

void h2_touch(struct h2_wire *wire) {
  if (wire->dirty)
    return;
  wire->dirty = true;
  wire->dirty_us = wire->w->now_us;
  wire->next_dirty = wire->w->h2_dirty;
  wire->w->h2_dirty = wire;
}

/* Whether more to send is about to come: one call for all of it is much cheaper. */
static bool is_growing(const struct worker *w, const struct h2_wire *wire) {
  return w->again_count && wire->sock && (wire->sock->kind == SOCK_LINK || ((const struct client *)wire->sock)->again) &&
         w->now_us < wire->dirty_us + BATCH_US;
}

void h2_flush(struct worker *w) {
  struct h2_wire *later = NULL;
  while (w->h2_dirty) {
    struct h2_wire *wire = w->h2_dirty;
    w->h2_dirty = wire->next_dirty;
    if (is_growing(w, wire)) {
      wire->next_dirty = later;
      later = wire;
      continue;
    }
    wire->dirty = false;
    wire->flush(wire);
  }
  w->h2_dirty = later;
}

void h2_wire_release(struct h2_wire *wire) {
  if (wire->out)
    block_put(wire->w, wire->out);
  wire->out = NULL;
}

static bool put_out(struct h2_wire *wire, const uint8_t *data, size_t len) {
  struct iovec iov = {.iov_base = (void *)(uintptr_t)data, .iov_len = len};
  ssize_t n = wire->sock->writable ? sock_write(wire->sock, &iov, 1, false) : 0;
  if (n < 0)
    return false;
  if ((size_t)n == len)
    return true;
  if (!(wire->out = block_get(wire->w)))
    return false;
  wire->out_at = 0;
  wire->out_len = len - (size_t)n;
  memcpy(wire->out->data, data + n, wire->out_len);
  return true;
}

static bool put_rest(struct h2_wire *wire) {
  while (wire->out_len && wire->sock->writable) {
    struct iovec iov = {.iov_base = wire->out->data + wire->out_at, .iov_len = wire->out_len};
    ssize_t n = sock_write(wire->sock, &iov, 1, false);
    if (n < 0)
      return false;
    wire->out_at += (size_t)n;
    wire->out_len -= (size_t)n;
  }
  if (!wire->out_len)
    h2_wire_release(wire);
  return true;
}

bool h2_wire_send(struct h2_wire *wire, unsigned most) {
  struct worker *w = wire->w;
  if (!put_rest(wire))
    return false;
  wire->unsent = false;
  for (unsigned sends = 0; !wire->out_len; sends++) {
    size_t len = 0;
    wire->unsent = sends == most;
    if (wire->unsent)
      return true;
    while (len + FRAME_MAX <= sizeof w->h2_out) {
      const uint8_t *data;
      ssize_t n = nghttp2_session_mem_send(wire->session, &data);
      if (n < 0 || n > FRAME_MAX)
        return false;
      if (n == 0)
        break;
      memcpy(w->h2_out + len, data, (size_t)n);
      len += (size_t)n;
    }
    if (!len)
      return true;
    if (!put_out(wire, w->h2_out, len))
      return false;
  }
  return true;
}

/* ---- bodies ---- */

void h2_body_begin(struct h2_body *b, enum body_kind kind, uint64_t length) {
  b->kind = kind;
  b->left = length;
  b->phase = kind == BODY_NONE || (kind == BODY_LENGTH && !length) ? H2_ENDED : H2_BODY;
}

ssize_t h2_body_take(struct worker *w, struct h2_body *b, uint8_t *data, size_t len) {
  if (!b->block && !(b->block = block_get(w)))
    return -1;
  if (b->at && b->at + b->len + len > BLOCK_SIZE) {
    memmove(b->block->data, b->block->data + b->at, b->len);
    b->at = 0;
  }
  size_t room = BLOCK_SIZE - b->at - b->len, body = len < room ? len : room, used = body;
  uint8_t *at = data;
  if (!room)
    return 0;
  if (b->kind == BODY_LENGTH) {
    used = body = body < b->left ? body : (size_t)b->left;
    if (!used)
      return -1;
    b->left -= body;
    if (!b->left)
      b->phase = H2_ENDED;
  } else if (b->kind == BODY_CHUNKED) {
    enum chunk_result r = chunk_decode(&b->chunks, data, used, &used, &at, &body);
    if (r == CHUNK_BAD)
      return -1;
    if (r == CHUNK_DONE)
      b->phase = H2_ENDED;
  }
  memcpy(b->block->data + b->at + b->len, at, body);
  b->len += body;
  return (ssize_t)used;
}

/* "name: value CR LF" lines, as the chunk decoder keeps them. */
static void submit_trailers(nghttp2_session *session, int32_t id, const struct buf *lines) {
  nghttp2_nv nv[HEAD_FIELDS_MAX];
  size_t n = 0;
  const uint8_t *at = lines->data, *end = at + lines->len;
  while (at < end && n < HEAD_FIELDS_MAX) {
    const uint8_t *colon = memchr(at, ':', (size_t)(end - at)), *cr = memchr(at, '\r', (size_t)(end - at));
    if (!colon || !cr || colon > cr)
      break;
    nv[n++] = h2_field((struct span){at, (size_t)(colon - at)}, (struct span){colon + 2, (size_t)(cr - colon - 2)});
    at = cr + 2;
  }
  nghttp2_submit_trailer(session, id, nv, n);
}

ssize_t h2_body_next(struct h2_wire *wire, struct h2_body *b, int32_t id, uint8_t *buf, size_t length, uint32_t *flags) {
  if (!b->len && b->phase != H2_ENDED) {
    b->deferred = true;
    return NGHTTP2_ERR_DEFERRED;
  }
  size_t n = b->len < length ? b->len : length;
  if (n)
    memcpy(buf, b->block->data + b->at, n);
  b->at += n;
  b->len -= n;
  if (b->len)
    return (ssize_t)n;
  if (b->block)
    block_put(wire->w, b->block);
  b->block = NULL;
  b->at = 0;
  if (b->phase == H2_ENDED) {
    *flags |= NGHTTP2_DATA_FLAG_EOF;
    if (b->chunks.trailers.len) {
      *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
      submit_trailers(wire->session, id, &b->chunks.trailers);
    }
  }
  return (ssize_t)n;
}

void h2_body_fini(struct worker *w, struct h2_body *b) {
  if (b->block)
    block_put(w, b->block);
  b->block = NULL;
  chunk_fini(&b->chunks);
}

bool h2_is_hop_by_hop(enum field_id id) {
  return id == FIELD_CONNECTION || id == FIELD_TRANSFER_ENCODING || id == FIELD_KEEP_ALIVE || id == FIELD_UPGRADE || id == FIELD_WS_ACCEPT;
}
