/* uidl.h - the unique ids of POP3 (RFC 1939 section 7). Imported mail keeps those of its old server. */
#ifndef ROOST_BACKEND_POP3_UIDL_H
#define ROOST_BACKEND_POP3_UIDL_H

#include "maildrop.h"

/* Append that of message UID. */
void uidl_write(struct store_view *v, const struct pop3_drop *drop, uint32_t uid, struct buffer *to);

#endif
