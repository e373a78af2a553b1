#include "common/text_elide.h"

#include <assert.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define GAP " ... "

static bool is_continuation_byte(char byte) {
  return ((unsigned char)byte & 0xc0) == 0x80;
}

static void elide(char *to, size_t size, const char *text, size_t length) {
  assert(size >= sizeof GAP && length >= size);

  size_t available = size - sizeof GAP;
  size_t head = available / 2;
  while (head > 0 && is_continuation_byte(text[head]))
    head--;

  size_t tail = length - (available - head);
  while (is_continuation_byte(text[tail]))
    tail++;

  memcpy(to, text, head);
  memcpy(to + head, GAP, sizeof GAP);
  memcpy(to + head + strlen(GAP), text + tail, length - tail + 1);
}

void text_vformat_elided(char *to, size_t size, const char *format, va_list arguments) {
  va_list copy;
  va_copy(copy, arguments);
  int length = vsnprintf(to, size, format, copy);
  va_end(copy);

  if (length < 0 || (size_t)length < size || size < sizeof GAP)
    return;

  /* Out-of-memory errors are formatted here too, so a failed allocation leaves the truncated message in place. */
  char *whole = NULL;
  if (vasprintf(&whole, format, arguments) < 0)
    return;

  elide(to, size, whole, (size_t)length);
  free(whole);
}

void text_format_elided(char *to, size_t size, const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  text_vformat_elided(to, size, format, arguments);
  va_end(arguments);
}
