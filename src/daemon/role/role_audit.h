/* role_audit.h - writes a daemon's events to the audit log (audit_event.h). On the home loop. */
#ifndef ROOST_ROLE_ROLE_AUDIT_H
#define ROOST_ROLE_ROLE_AUDIT_H

#include "role.h"

void role_audit_start(struct role *r);
/* After registry_stop(). */
void role_audit_stop(void);

#endif
