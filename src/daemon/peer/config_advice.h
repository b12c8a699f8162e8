/* config_advice.h - configurations that are allowed, and that serve somebody less than their writer expects. */
#ifndef ROOST_PEER_CONFIG_ADVICE_H
#define ROOST_PEER_CONFIG_ADVICE_H

#include "config.h"

enum advice_role { ADVICE_MUPDATE, ADVICE_BACKEND, ADVICE_FRONTEND };

/* Log a warning for each such thing in C, at the start of a daemon of ROLE. */
void config_advise(const struct config *c, enum advice_role role);
/* Only the part about the archive's key file and directory. */
void config_advise_on_archive(const struct config *c);

/* Only the warning about files with passwords that everybody can read. */
void config_advise_on_rights(const struct config *c);

#endif
