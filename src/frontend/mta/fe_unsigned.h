/* fe_unsigned.h - finds the domains whose mail this host's signer leaves unsigned, because they have no DKIM key. */
#ifndef ROOST_FRONTEND_MTA_FE_UNSIGNED_H
#define ROOST_FRONTEND_MTA_FE_UNSIGNED_H

#include "buffer.h"

/* Once the registry is open. */
void fe_unsigned_begin(void);
/* Append "unsigned_domains" to a JSON object, if there are any. Any thread. */
void fe_unsigned_json(struct buffer *to);

#endif
