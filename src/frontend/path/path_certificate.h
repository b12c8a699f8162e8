/* path_certificate.h - tells fe_mx.h which certificate Postfix presents. */
#ifndef ROOST_FRONTEND_PATH_PATH_CERTIFICATE_H
#define ROOST_FRONTEND_PATH_PATH_CERTIFICATE_H

#include "mail_path.h"

/* Ask ADDRESS for the certificate of NAME, as client_stream_examine() does. SCHEME is smtp, smtps or https. */
bool path_ask_certificate(struct mail_path *p, const char *scheme, const char *address, const char *name,
                          uint64_t timeout_ms, struct buffer *chain);
/* On the thread of the rounds, after a round. This blocks. */
void path_observe_certificate(struct mail_path *p);

#endif
