/* `orca-agent resolve HOSTNAME`: a lookup in a child process. Unlike getent, it distinguishes a nonexistent hostname from a DNS failure. */
#ifndef ORCA_AGENT_NETWORK_RESOLVE_TOOL_H
#define ORCA_AGENT_NETWORK_RESOLVE_TOOL_H

/* Prints one IPv4 address per line. Returns the exit code: 0 also if the hostname has no address. */
int resolve_tool_main(const char *hostname);

#endif
