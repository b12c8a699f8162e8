/* view_scripts.h - the stored scripts of an INBOX (0: the global ones), in the byte order of their names. */
#ifndef ROOST_STORE_VIEW_SCRIPTS_H
#define ROOST_STORE_VIEW_SCRIPTS_H

#include "store_view.h"

struct view_scripts {
	struct bytes name, text, digest; /* of the current one; lent until the view is closed */
	bool is_active;

	struct view_attributes attributes;
	struct bytes active;
};

void store_view_scripts(struct store_view *v, mailbox_id_t inbox, struct view_scripts *it_r);
bool view_scripts_next(struct view_scripts *it);
/* OK, or FAILED: some may have been left out. */
enum store_result view_scripts_end(struct view_scripts *it);
/* JMAP's id of the script NAME, during such a walk, whose end reports a failure. */
uint64_t store_view_script_id(struct store_view *v, mailbox_id_t inbox, struct bytes name);

/* The first mailbox after AFTER (0: begin) that has any attribute, on all of V's partitions; 0: there is none. This
 * finds every mailbox with scripts or events, and skips the others without reading them. */
mailbox_id_t store_view_next_with_attributes(struct store_view *v, mailbox_id_t after);

#endif
