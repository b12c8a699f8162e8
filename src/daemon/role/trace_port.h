/* trace_port.h - where `roost trace` reads a daemon's record: connections that the admin port hands over, since a
 * replica serves no mail port. Only administrators get in. Protocol: docs/internals/formats.md "Trace record". */
#ifndef ROOST_ROLE_TRACE_PORT_H
#define ROOST_ROLE_TRACE_PORT_H

#include "role.h"

/* For admin_source; ROLE has loops, and they run. */
void trace_port_accept(void *role, int fd, struct buffer head);
/* End all sessions: after the admin port has stopped, and before the loops do. */
void trace_port_close(struct role *r);

#endif
