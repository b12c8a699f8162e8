/* source_update.h - source_account_write() as an update of this daemon's registry, whose end a loop can poll. */
#ifndef ROOST_SOURCES_SOURCE_UPDATE_H
#define ROOST_SOURCES_SOURCE_UPDATE_H

#include "source_entry.h"

struct source_update;

/* ENTRY and SERVER are copied. */
struct source_update *source_update_begin(const struct config *config, const char *source,
                                          const struct source_entry *entry, struct bytes server);
/* Whether U has ended. *WHY_R is then NULL after a success, and lasts as long as U. */
bool source_update_has_ended(const struct source_update *u, const struct fault **why_r);
/* The update continues if it has not ended. Sets *U to NULL; NULL is allowed. */
void source_update_release(struct source_update **u);

#endif
