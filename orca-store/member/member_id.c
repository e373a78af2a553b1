#include "orca-store/member/member_id.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/crypto/crypto.h"
#include "orca-store/member/mark.h"
#include "orca-store/member/membership.h"

uint64_t member_id_of_key(const char *key) {
  uint8_t hash[32];
  uint64_t id = 0;
  crypto_sha256(key, strlen(key), hash);
  for (size_t i = 0; i < 7; i++)
    id = id << 8 | hash[i];
  return id > MEMBERSHIP_FOUNDER ? id : MEMBERSHIP_FOUNDER + 1;
}

int member_id_load(const char *dir, bool joins, const char *key, uint64_t *ret, struct err *err) {
  char path[4096], text[32];
  int n = snprintf(path, sizeof path, "%s/member", dir);
  if (n < 0 || (size_t)n >= sizeof path)
    return err_set(err, ERR_INVALID, "path too long: %s", dir);
  int fd = open(path, O_RDONLY | O_CLOEXEC);
  if (fd >= 0) {
    ssize_t got = read(fd, text, sizeof text - 1);
    close(fd);
    text[got > 0 ? got : 0] = 0;
    *ret = strtoull(text, NULL, 10);
    return *ret ? 0 : err_set(err, ERR_CORRUPT, "%s does not contain a valid member ID", path);
  }
  if (errno != ENOENT)
    return err_errno(err, errno, "%s", path);
  *ret = MEMBERSHIP_FOUNDER;
  if (!joins)
    return 0;
  *ret = member_id_of_key(key);
  n = snprintf(text, sizeof text, "%" PRIu64 "\n", *ret);
  return mark_put_file(dir, "member", text, (size_t)n, err);
}
