/* The OpenAPI 3.1 document, made from the route table and the table of keys. */
#ifndef ORCA_APISERVER_OPENAPI_H
#define ORCA_APISERVER_OPENAPI_H

#include <jansson.h>

json_t *api_openapi(void); /* NULL when memory ends */

#endif
