#include "orca-agent/network/resolve_tool.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>

int resolve_tool_main(const char *hostname) {
  const struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM};
  struct addrinfo *list;

  int rc = getaddrinfo(hostname, NULL, &hints, &list);
  if (rc == EAI_NONAME || rc == EAI_NODATA || rc == EAI_ADDRFAMILY)
    return EXIT_SUCCESS;
  if (rc != 0)
    return EXIT_FAILURE;

  for (const struct addrinfo *entry = list; entry; entry = entry->ai_next) {
    const struct sockaddr_in *address = (const void *)entry->ai_addr;
    puts(inet_ntoa(address->sin_addr));
  }
  freeaddrinfo(list);

  return fflush(stdout) == 0 && !ferror(stdout) ? EXIT_SUCCESS : EXIT_FAILURE;
}
