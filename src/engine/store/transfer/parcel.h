/* parcel.h - a user's or a shared tree's mailboxes on their way to another server, in parcels: the source reads them
 * from its views, the target gives each to INTENT_ARRIVE (intent.h). UIDs, UIDVALIDITY, modseqs, expunged UIDs, flags,
 * dates, rights, attributes, limits, MAILBOXIDs and EMAILIDs arrive as they are.
 *
 * The target says what it has, its *position*; the source sends what is missing or has changed since. So it is asked
 * again until little is left, then once more when nothing can change any more (IS_FROZEN), and after each break:
 *
 *	target                                          source
 *	parcel_position(view, &tree, &position)   ->    parcel_source_new(&tree, position)
 *	                                                while (parcel_source_next(p, view, &parcel) == PARCEL_READ)
 *	INTENT_ARRIVE, ARRIVE_PARCEL, each parcel <-            fill its gaps, and send it; a fresh view for each
 *	...
 *	parcel_check(view, &tree)                       before the commit: whether it can have its names
 *	INTENT_ARRIVE, ARRIVE_SETTLE                    after the commit: it gets them
 *	INTENT_ARRIVE, ARRIVE_DROP, until it is gone    or it is given up
 *
 * Parcels are applied in the order in which they were read. Until it settles the tree stands under hidden names
 * (names_is_moving()), on all members of the target; a new master goes on from what it has.
 *
 * BUGS: a message that has been copied within the tree arrives once for each copy, unless one parcel has both. */
#ifndef ROOST_STORE_TRANSFER_PARCEL_H
#define ROOST_STORE_TRANSFER_PARCEL_H

#include "buffer.h"
#include "store_types.h"

struct number_set;
struct store_view;

/* A parcel has about so many bytes; one with a large message as many as that needs, at most PARCEL_MAX. */
#define PARCEL_SIZE (256u << 10)
#define PARCEL_MAX ((1ull << 30) + (80u << 20))

/* What moves: the same on both sides. All are borrowed. */
struct parcel_tree {
	struct bytes root;       /* an internal name; it and all below it. It need not be a mailbox itself */
	struct bytes user;       /* the owner, whose subscriptions move, too; empty for a shared tree */
	struct bytes source;     /* the name of the source's server, as its MAILBOXIDs have it */
	uint64_t target_level;   /* for the source: the target's format level; 0 if it is not known */
	uint64_t target_archive; /* likewise the identity of its archive. Messages in that archive are not copied */
};

/* ---- the source ---- */

/* Whether the target's format level can express TREE as it is in V, a view of one partition. False with WHY. */
bool parcel_fits_target(struct store_view *v, const struct parcel_tree *tree, struct fault *why);

/* One answer to a target: what it has, and what it was sent since. Used by one thread at a time. */
struct parcel_source;

/* POSITION: as the target's parcel_position() made it. TREE and POSITION are copied. IS_FROZEN: nothing in the tree
 * changes any more, and what clients' last commands were answered comes along (struct operation_id), for those who send
 * them again. NULL with WHY: malformed. */
struct parcel_source *parcel_source_new(const struct parcel_tree *tree, struct bytes position, bool is_frozen,
                                        struct fault *why);
void parcel_source_free(struct parcel_source **p);

enum parcel_next {
	PARCEL_READ,    /* one was appended to PARCEL */
	PARCEL_END,     /* the target has all that is in this view, once it has taken the parcels before */
	PARCEL_FAILED,  /* WHY is set; PARCEL is as before */
	PARCEL_DAMAGED, /* likewise, because of a message. Call again when it is repaired or its damage is accepted */
	PARCEL_NOT_ARCHIVED, /* the archive has answered, and cannot provide a message; WHY names it */
};
/* Append the next parcel, as of V, which is no older than the view before; it may be closed at once. Reads the disk:
 * for a pool thread. */
enum parcel_next parcel_source_next(struct parcel_source *p, struct store_view *v, struct buffer *parcel,
                                    struct fault *why);
/* The message of the last PARCEL_DAMAGED. MAILBOX is valid as long as P. */
struct parcel_damage {
	struct bytes mailbox;
	uint32_t uid;
	lsn_t body;
};
struct parcel_damage parcel_source_damage(const struct parcel_source *p);
/* Send that message with its damage. The target stores a placeholder for it. */
void parcel_source_accept_damage(struct parcel_source *p);
/* Whether that batch still has gaps for messages that must be read from the archive. */
bool parcel_source_has_gaps(const struct parcel_source *p);
/* Fill them in PARCEL. This waits for the archive, so close the view first. READ; or FAILED or NOT_ARCHIVED,
 * after which P can only be freed. */
enum parcel_next parcel_source_fill_gaps(struct parcel_source *p, struct buffer *parcel, struct fault *why);

/* ---- the target ---- */

/* Append what has arrived of TREE: some 60 bytes for each mailbox. OK, FAILED with WHY. */
enum store_result parcel_position(struct store_view *v, const struct parcel_tree *tree, struct buffer *to,
                                  struct fault *why);

/* How much has arrived, and is hidden: for who watches. */
struct parcel_arrived {
	uint64_t mailboxes, messages, bytes;
};
enum store_result parcel_arrived(struct store_view *v, struct bytes root, struct parcel_arrived *a_r,
                                 struct fault *why);

/* Add the numbers of the archive's objects that have arrived with ROOT, and whose claims are not confirmed yet. OK, or
 * FAILED with WHY. */
enum store_result parcel_borrowed(struct store_view *v, struct bytes root, struct number_set *to, struct fault *why);

/* Whether ARRIVE_SETTLE would do, if nothing changed here: ask before the commit. OK; NO_MAILBOX: nothing has arrived;
 * EXISTS: there is a mailbox of such a name; OVER_QUOTA: the tree has no limits of its own, and does not fit into those
 * of a root above it here; FAILED. Unless OK WHY says which, for the administrator. */
enum store_result parcel_check(struct store_view *v, struct bytes root, struct fault *why);

/* The first root behind AFTER (empty: of all) of which something has arrived that has not settled: what is left of a
 * job that has ended is found so. False: there is none. */
bool parcel_next_root(struct store_view *v, struct bytes after, struct buffer *root_r);

#endif
