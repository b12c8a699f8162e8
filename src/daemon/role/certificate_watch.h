/* certificate_watch.h - loads certificates that were replaced without a signal, as in a secret of Kubernetes. It does
 * not read the configuration again. All functions run on the main thread. */
#ifndef ROOST_ROLE_CERTIFICATE_WATCH_H
#define ROOST_ROLE_CERTIFICATE_WATCH_H

#include "role.h"

/* Call this before the certificates are read, at the start and in a reload. */
void certificate_watch_reset(const struct role *r);
/* Call this every TRAFFIC_STEP_S seconds. */
void certificate_watch_step(const struct role *r);
/* RELOAD is called with the role's ARG after each change, to read tls_public_dir. */
void certificate_watch_on_change(loop_fn *reload);

#endif
