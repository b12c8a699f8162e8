/* fe_mx.h - keeps this frontend's record among the site's MX hosts (mx_hosts.h) up to date. */
#ifndef ROOST_FRONTEND_WEB_FE_MX_H
#define ROOST_FRONTEND_WEB_FE_MX_H

#include "domain.h"
#include "frontend_private.h"

#define FE_MX_NAME_SIZE (DOMAIN_MAX_LENGTH + 1)

/* After the certificates have been loaded, on the same thread. This blocks. */
void fe_mx_examine(struct frontend *fe);
/* Its ARG is the frontend (runner.h). */
extern struct runner_job fe_mx_job;

/* The remaining functions are for any thread. */

/* The name under which this host receives mail. False: it is no MX. */
bool fe_mx_name(char name_r[FE_MX_NAME_SIZE]);
/* The MTA has presented CHAIN, in PEM, for NAME. It is empty if the MTA has no TLS. This blocks. */
void fe_mx_observe(const char *name, struct bytes chain);
/* Whether the frontend has just got a new certificate that the MTA has yet to present. */
bool fe_mx_awaits_mta(void);
/* Append "untrusted_mx" to a JSON object, if the frontend has a public certificate for its MX but the MTA has none. */
void fe_mx_json(struct buffer *to);

#endif
