/* older_daemons.h - whether all backends and frontends have NAMING_KNOWS_TARGETS. The ids of deliveries depend on the
 * answer, so neither a restart nor an outage of the directory may change it. Any thread. */
#ifndef ROOST_ROLE_SETTINGS_OLDER_DAEMONS_H
#define ROOST_ROLE_SETTINGS_OLDER_DAEMONS_H

#include "registry.h"
#include "role.h"

/* NAME is that of this daemon's record in NAMING_RECORDS. It must stay valid. */
void older_daemons_start(const struct role *r, struct bytes name);
/* Write into that record that this daemon is not an older one, and what it knows of the others. Only in an update. */
void older_daemons_write(struct registry_txn *t, json_t *record);
bool older_daemons_are_in(struct registry_txn *t, const json_t *record);

/* The rest is for frontends. Find the answer again. False: it may change without a change of any record. */
bool older_daemons_refresh(struct registry_txn *t);
/* Find the answer if there is none yet. This may count a miss (on_demand.h). */
void older_daemons_prepare(void);
bool older_daemons_are_gone(void);

#endif
