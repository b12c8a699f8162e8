/* mailbox_scripts.h - finds whose scripts filter the mail for a mailbox. */
#ifndef ROOST_BACKEND_DELIVERY_MAILBOX_SCRIPTS_H
#define ROOST_BACKEND_DELIVERY_MAILBOX_SCRIPTS_H

#include "backend_private.h"

struct mailbox_scripts {
	struct bytes user; /* its owner, or a FOLDER_USER (outbox_job.h); empty: no script can run here */
	bool do_run;       /* a script or a rule runs for USER */
};

/* For the mailbox with the internal NAME and ID. The result lives in A. */
struct mailbox_scripts mailbox_scripts_find(struct backend *b, struct store_view *v, struct bytes name, mailbox_id_t id,
                                            struct arena *a);

#endif
