/* term.h - who may term over a server: the directory as the arbiter of PacificA's configurations. Pure.
 *
 * A configuration is (epoch, master, in-sync set). It changes by compare-and-swap from one epoch to the next, and only
 * a member of the in-sync set, which by the protocol holds every acknowledged entry, may ask. So whoever is granted a
 * term has lost nothing, and of several who ask with the same epoch one is granted. */
#ifndef ROOST_DIRECTORY_TERM_H
#define ROOST_DIRECTORY_TERM_H

#include <stdint.h>

#include "bytes.h"

/* IN_SYNC fields are member names separated by single blanks. */
struct term {
	uint64_t epoch; /* 0: none yet */
	struct bytes master;
	struct bytes in_sync;
	bool is_awaited; /* the server has yet to tell which mailboxes it has: see dir_awaited.c */
	struct bytes
		partitions; /* with which each member was joined last (partition_claim.h); no part of what is granted */
	/* Not 0: the record may be older than the server's members, so no term is granted from it (term_first()). The
	 * value is the newest epoch that is known to have existed. */
	uint64_t held_epoch;
};

/* Whether MEMBER is one of the WORDS. */
bool term_has_member(struct bytes words, struct bytes member);

/* May MEMBER, naming epoch ASKED_EPOCH as the present one, set MASTER and IN_SYNC as the next configuration?
 * NULL: yes. Else why not, a fixed text.
 *
 * The master may set any in-sync set that holds the new master, and hand over to a present in-sync member. Another
 * in-sync member may only name itself master, and keep or drop members, not add. PacificA, section 2.3: "the
 * configuration manager grants the first request that names the current version". */
const char *term_refusal(const struct term *now, struct bytes member, uint64_t asked_epoch, struct bytes master,
                         struct bytes in_sync);

/* Whether a daemon that knows the configuration SHOWN proves that the record NOW has lost terms. An empty master in
 * SHOWN means that only its epoch is known. */
bool term_is_behind(const struct term *now, const struct term *shown);

/* What a connected member reported when it joined. */
struct term_claim {
	struct bytes member;
	struct term last; /* the newest configuration that it knows; epoch 0: none */
	bool is_serving;  /* it was acting as the master of LAST, so no later term had begun */
	bool is_complete; /* it has its own journals in full: none is empty, restored, or known to be an old copy */
	bool is_remote;
	size_t members; /* how many members of the server can be master; 0: not reported */
	size_t remotes; /* how many others it has; 0: none, or not reported */
};

/* Whether CLAIMS include all of IN_SYNC, and as many members as the server is reported to have. */
bool term_have_all_joined(const struct term_claim *claims, size_t count, struct bytes in_sync);

/* Whether CLAIMS are all of empty members, and lack another member, remote or not, which may have the server's mail. */
bool term_may_hide_data(const struct term_claim *claims, size_t count);

/* The next configuration of a server whose record NOW is missing (epoch 0) or held. True with *NEXT_R, which borrows
 * from the arguments, if there can be one now.
 *
 * The first member of a new server becomes its master. Otherwise the newest configuration continues in a new epoch:
 * immediately if its master is serving, else once all members have joined, because a missing one may have a newer
 * history. A complete master that is not serving continues alone, and admits the others when they have its entries. */
bool term_first(const struct term *now, const struct term_claim *claims, size_t count, struct term *next_r);
/* The configuration that an operator forces instead: MEMBER alone, in an epoch far above all that are known. */
struct term term_forced(const struct term *now, const struct term_claim *claims, size_t count, struct bytes member);

#endif
