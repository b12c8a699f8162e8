/* fe_imap_slowed.h - XSESSIONS "SLOWED" and XSESSIONS "UNBLOCK" "address": the addresses whose logins this frontend
 * slows. The caller has checked that the session is an administrator's. */
#ifndef ROOST_FRONTEND_IMAP_FE_IMAP_SLOWED_H
#define ROOST_FRONTEND_IMAP_FE_IMAP_SLOWED_H

#include "fe_imap.h"

enum fe_step fe_imap_list_slowed(struct fe_imap *s);
enum fe_step fe_imap_unblock(struct fe_imap *s, struct bytes address);

#endif
