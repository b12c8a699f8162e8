/* ops_import.h - what the files of INTENT_IMPORT (import.h) share. */
#ifndef ROOST_STORE_CHANGES_OPS_IMPORT_H
#define ROOST_STORE_CHANGES_OPS_IMPORT_H

#include "entry.h"
#include "import.h"
#include "turn_private.h"

struct importing {
	struct store_turn *turn;
	struct arena *a;
	const struct intent_import *in;
	struct intent_answer *out;
	struct mailbox m;     /* as it was before the intent */
	bool is_live;         /* no standby copy */
	uint32_t last_uid;    /* IMPORT_LAST_UID, as far as the intent has come */
	struct entry numbers; /* the IMPORT entry that ends a batch */
};

/* Returns CONFLICT. */
enum store_result import_conflict(struct importing *w, uint32_t uid, const char *why);
/* CONFLICT if a message up to UID LAST was not imported. */
enum store_result import_check_own(struct importing *w, uint32_t last);
/* The messages of the batch. */
enum store_result import_messages(struct importing *w);

#endif
