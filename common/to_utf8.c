#include "common/to_utf8.h"

#include <errno.h>
#include <iconv.h>
#include <string.h>

#include "common/crypto/crypto.h"

/* UTF-32's marks begin as UTF-16's do: they are looked for first. */
static const char *encoding_of(const char *text, size_t len) {
  static const struct {
    const char *mark;
    size_t len;
    const char *name;
  } marks[] = {{"\xff\xfe\0\0", 4, "UTF-32"}, {"\0\0\xfe\xff", 4, "UTF-32"}, {"\xff\xfe", 2, "UTF-16"}, {"\xfe\xff", 2, "UTF-16"}};
  for (size_t i = 0; i < sizeof marks / sizeof *marks; i++)
    if (len >= marks[i].len && memcmp(text, marks[i].mark, marks[i].len) == 0)
      return marks[i].name;
  return NULL;
}

bool text_needs_decoding(const char *text, size_t len) {
  return encoding_of(text, len) != NULL;
}

int text_to_utf8(const char *text, size_t len, struct buf *to, struct err *err) {
  const char *name = encoding_of(text, len);
  iconv_t convert = name ? iconv_open("UTF-8", name) : (iconv_t)-1;
  if (convert == (iconv_t)-1)
    return err_set(err, ERR_UNAVAILABLE, "%s cannot be read on this machine: save the file as UTF-8", name ? name : "its encoding");
  char *from = (char *)(uintptr_t)text, part[4096];
  size_t left = len;
  int rc = 0;
  while (left && rc == 0) {
    char *out = part;
    size_t room = sizeof part;
    if (iconv(convert, &from, &left, &out, &room) == (size_t)-1 && errno != E2BIG)
      rc = err_set(err, ERR_INVALID, "byte %zu is not valid %s: save the file as UTF-8", len - left + 1, name);
    buf_add(to, part, sizeof part - room);
  }
  iconv_close(convert);
  crypto_wipe(part, sizeof part); /* it may have been a file of secrets */
  if (rc == 0 && buf_failed(to))
    rc = err_set(err, ERR_TOO_LARGE, "larger than %zu bytes", to->cap);
  return rc;
}
