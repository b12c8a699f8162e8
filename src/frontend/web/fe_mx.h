/* fe_mx.h - keeps this frontend's record among the site's MX hosts (mx_hosts.h) up to date. */
#ifndef ROOST_FRONTEND_WEB_FE_MX_H
#define ROOST_FRONTEND_WEB_FE_MX_H

#include "frontend_private.h"

/* After the certificates have been loaded, on the same thread. This blocks. */
void fe_mx_examine(struct frontend *fe);
/* Once the registry is open. */
void fe_mx_begin(struct frontend *fe);

#endif
