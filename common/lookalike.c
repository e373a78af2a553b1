#include "common/lookalike.h"

#include <string.h>

const char *lookalike_describe(const char *at, const char *end) {
  static const struct {
    const char *bytes, *text;
  } list[] = {
      {"```", "a Markdown code fence: remove the line"},
      {"\r", "a carriage return without a line feed: save the file with LF line endings"},
      {"\u00a0", "a no-break space (U+00A0): use a regular space"},
      {"\u202f", "a narrow no-break space (U+202F): use a regular space"},
      {"\u2007", "a figure space (U+2007): use a regular space"},
      {"\u3000", "a wide space (U+3000): use a regular space"},
      {"\u200b", "an invisible space (U+200B): remove it"},
      {"\ufeff", "a byte-order mark within the text (U+FEFF): remove it"},
      {"\u201c", "a curly quote (U+201C): use \""},
      {"\u201d", "a curly quote (U+201D): use \""},
      {"\u201e", "a curly quote (U+201E): use \""},
      {"\u00ab", "an angle quote (U+00AB): use \""},
      {"\u00bb", "an angle quote (U+00BB): use \""},
      {"\u2018", "a curly quote (U+2018): use '"},
      {"\u2019", "a curly quote (U+2019): use '"},
      {"\u2013", "a dash (U+2013): use -"},
      {"\u2014", "a dash (U+2014): use -"},
      {"\uff1d", "a wide equals sign (U+FF1D): use ="},
  };
  for (size_t i = 0; i < sizeof list / sizeof *list; i++)
    if ((size_t)(end - at) >= strlen(list[i].bytes) && memcmp(at, list[i].bytes, strlen(list[i].bytes)) == 0)
      return list[i].text;
  return NULL;
}
