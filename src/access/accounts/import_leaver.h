/* import_leaver.h - finds the *leaver* of a name: an imported user who had it, and was deleted in Roost. The old server
 * may still have their login and mail, which must neither return by accident nor reach the next user of the name. */
#ifndef ROOST_ACCOUNTS_IMPORT_LEAVER_H
#define ROOST_ACCOUNTS_IMPORT_LEAVER_H

#include "account.h"

enum leaver_verdict {
	LEAVER_NONE,        /* or the present account has been accepted in their place */
	LEAVER_FRESH_START, /* the name is free, and the old server still served them */
	LEAVER_GONE,        /* the name is free, and they were or may have been switched */
	LEAVER_SUCCEEDED,   /* another account has the name */
};

struct import_leaver {
	enum leaver_verdict verdict;
	uint64_t deletion; /* the number of that change; 0 with LEAVER_NONE */
	/* The account got the name by a rename. The old server has it under another, so an import into it does not show
	 * that the leaver is gone there, and only an administrator can accept it in their place. */
	bool is_holder_renamed;
};

/* Which deleted accounts count, although they show no trace of an import. */
enum leaver_doubt { LEAVER_TRACED, LEAVER_ALSO_FORGOTTEN, LEAVER_ANY };

/* INBOX is an internal name. HOLDER is the account that has it now, or NULL. */
struct import_leaver import_leaver_find(struct registry_txn *t, struct bytes inbox, const struct account *holder,
                                        enum leaver_doubt doubt);

#endif
