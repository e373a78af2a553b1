/* Prints what GET /api/v1/openapi.json answers, without a cluster. The types of the web page are generated from it. */
#include <stdio.h>

#include "orca-apiserver/rest/openapi.h"

int main(void) {
  json_t *document = api_openapi();
  int rc = document ? json_dumpf(document, stdout, JSON_INDENT(1)) : -1;
  json_decref(document);
  return rc < 0 || fflush(stdout) != 0;
}
