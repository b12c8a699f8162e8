/* lmtp_suspect.h - recognizes a delivery that an MTA repeats (suspect.h). Pure. */
#ifndef ROOST_BACKEND_LMTP_LMTP_SUSPECT_H
#define ROOST_BACKEND_LMTP_LMTP_SUSPECT_H

#include "suspect.h"

/* The result borrows RECIPIENT, which is not part of the key: an MTA may group the recipients differently next time. */
struct suspect lmtp_suspect(struct bytes message, struct bytes recipient);

#endif
