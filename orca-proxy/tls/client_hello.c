#include "orca-proxy/tls/client_hello.h"

#include <stdbool.h>
#include <string.h>

#define RECORD_HEAD 5u
#define RECORD_HANDSHAKE 0x16
#define MESSAGE_HEAD 4u
#define MESSAGE_CLIENT_HELLO 1
#define VERSION_AND_RANDOM 34u
#define EXTENSION_SERVER_NAME 0
#define NAME_OF_HOST 0

static size_t number(const uint8_t *at, size_t bytes) {
  size_t value = 0;
  while (bytes--)
    value = value << 8 | *at++;
  return value;
}

static bool take(struct span *from, size_t len, struct span *ret) {
  if (len > from->len)
    return false;
  *ret = (struct span){from->at, len};
  *from = (struct span){from->at + len, from->len - len};
  return true;
}

/* A length of so many bytes, then that much data. */
static bool take_vector(struct span *from, size_t bytes, struct span *ret) {
  struct span length;
  return take(from, bytes, &length) && take(from, number(length.at, bytes), ret);
}

static bool find_name(struct span hello, struct span *ret) {
  struct span skipped, extensions, type, body, names;
  if (!take(&hello, VERSION_AND_RANDOM, &skipped) || !take_vector(&hello, 1, &skipped) || !take_vector(&hello, 2, &skipped) ||
      !take_vector(&hello, 1, &skipped) || !take_vector(&hello, 2, &extensions))
    return false;
  while (take(&extensions, 2, &type) && take_vector(&extensions, 2, &body))
    if (number(type.at, 2) == EXTENSION_SERVER_NAME)
      return take_vector(&body, 2, &names) && take(&names, 1, &type) && *type.at == NAME_OF_HOST && take_vector(&names, 2, ret) && ret->len;
  return false;
}

enum client_hello client_hello_read(uint8_t *data, size_t len, struct span *ret_name) {
  size_t have = 0;
  for (size_t at = 0; have < MESSAGE_HEAD || have < MESSAGE_HEAD + number(data + 1, 3);) {
    if (at < len && data[at] != RECORD_HANDSHAKE)
      return CLIENT_HELLO_UNNAMED;
    if (len - at < RECORD_HEAD || len - at - RECORD_HEAD < number(data + at + 3, 2))
      return CLIENT_HELLO_PARTIAL;
    size_t size = number(data + at + 3, 2);
    memmove(data + have, data + at + RECORD_HEAD, size);
    have += size;
    at += RECORD_HEAD + size;
  }
  bool named = data[0] == MESSAGE_CLIENT_HELLO && find_name((struct span){data + MESSAGE_HEAD, number(data + 1, 3)}, ret_name);
  return named ? CLIENT_HELLO_NAMED : CLIENT_HELLO_UNNAMED;
}
