/* Makes a listener ignore new connections to some addresses. The client gets no refusal, so it
 * sends its SYN again after a second, and reaches the machine that has the address then. */
#ifndef SYS_VIRTUAL_IP_SYN_FILTER_H
#define SYS_VIRTUAL_IP_SYN_FILTER_H

#include "tessera/sys/virtual_ip.h"

/* Replaces the filter of the TCP socket @fd. @count is at most VIRTUAL_IPS_MAX, and 0 removes the
 * filter. If the kernel refuses, the listener works as before. */
void syn_filter_set(int fd, const struct network *ips, size_t count);

#endif
