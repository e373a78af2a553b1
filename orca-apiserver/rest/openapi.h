/* The OpenAPI 3.1 document, built from the route table, schemas.yaml and the table of keys. */
#ifndef ORCA_APISERVER_OPENAPI_H
#define ORCA_APISERVER_OPENAPI_H

#include <jansson.h>

const char *api_schemas_text(void); /* the contents of schemas.yaml */

json_t *api_openapi(void); /* built on each call; NULL if memory runs out, or after logging a syntax error in schemas.yaml */

#endif
