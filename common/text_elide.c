#include "common/text_elide.h"

#include <assert.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define GAP " ... "
#define WORD_MAX 24u /* bytes; a longer word is cut */

static bool is_continuation_byte(char byte) {
  return ((unsigned char)byte & 0xc0) == 0x80;
}

static size_t previous_word_end(const char *text, size_t at) {
  for (size_t back = 0; back <= WORD_MAX && back < at / 2; back++)
    if (text[at - back] == ' ')
      return at - back;
  return at;
}

static size_t next_word_start(const char *text, size_t at, size_t length) {
  for (size_t ahead = 0; ahead <= WORD_MAX && ahead < (length - at) / 2; ahead++)
    if (text[at + ahead - 1] == ' ')
      return at + ahead;
  return at;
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

  head = previous_word_end(text, head);
  tail = next_word_start(text, tail, length);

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
