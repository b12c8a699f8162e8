/* path_certificate.h - tells fe_mx.h which certificate Postfix presents. */
#ifndef ROOST_FRONTEND_PATH_PATH_CERTIFICATE_H
#define ROOST_FRONTEND_PATH_PATH_CERTIFICATE_H

#include "mail_path.h"

/* On the thread of the rounds, after a round. This blocks. */
void path_observe_certificate(struct mail_path *p);

#endif
