/* How a connection through a node port keeps its client's IP address.
 *
 * The proxy has no privilege to send from a foreign address. It puts the client's address into an IP option of its SYN, and the kernel of the
 * instance's node translates the connection's source to that address. Unlike DNAT of the published port, this leaves the host firewall, draining and
 * load balancing in force. A node of an earlier release ignores the option.
 *
 * The option is a Router Alert with an experimental value, followed by the address. It is the only option that Linux lets an unprivileged process
 * set and does not copy to the server's socket, where OpenSSH would reject it. Threads: constant data. */
#ifndef ORCA_COMMON_OVERLAY_CLIENT_IP_H
#define ORCA_COMMON_OVERLAY_CLIENT_IP_H

#define CLIENT_IP_OPTION 0x9408ffdfu /* type, length and value */
#define CLIENT_IP_OPTION_OFFSET 20u  /* in the IP header */
#define CLIENT_IP_ADDRESS_OFFSET 24u

#endif
