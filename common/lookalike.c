#include "common/lookalike.h"

#include <string.h>

const char *lookalike_describe(const char *at, const char *end) {
  static const struct {
    const char *bytes, *text;
  } list[] = {
      {"```", "the mark of a code block: remove the line"},
      {"\r", "a carriage return without a line feed: save the file with line feeds"},
      {"\u00a0", "a no-break space (U+00A0): write a plain one"},
      {"\u202f", "a narrow no-break space (U+202F): write a plain one"},
      {"\u2007", "a figure space (U+2007): write a plain one"},
      {"\u3000", "a wide space (U+3000): write a plain one"},
      {"\u200b", "an invisible space (U+200B): remove it"},
      {"\ufeff", "a byte-order mark within the text (U+FEFF): remove it"},
      {"\u201c", "a curly quote (U+201C): write \""},
      {"\u201d", "a curly quote (U+201D): write \""},
      {"\u201e", "a curly quote (U+201E): write \""},
      {"\u00ab", "an angle quote (U+00AB): write \""},
      {"\u00bb", "an angle quote (U+00BB): write \""},
      {"\u2018", "a curly quote (U+2018): write '"},
      {"\u2019", "a curly quote (U+2019): write '"},
      {"\u2013", "a dash (U+2013): write -"},
      {"\u2014", "a dash (U+2014): write -"},
      {"\uff1d", "a wide equals sign (U+FF1D): write ="},
  };
  for (size_t i = 0; i < sizeof list / sizeof *list; i++)
    if ((size_t)(end - at) >= strlen(list[i].bytes) && memcmp(at, list[i].bytes, strlen(list[i].bytes)) == 0)
      return list[i].text;
  return NULL;
}
