/* mailbox_walk.h - visits the mailboxes of this server, without holding a view for long.
 *
 * Much of a master's work is recorded only in the mailboxes that it concerns: a waiting submission, a script that does
 * not compile, a push subscription. One walk finds it all, and passes each mailbox to the `visit` function of every
 * background job. A visitor reads the view and notes its findings, but never waits, because that would delay all
 * others.
 *
 * When a term begins, the walk visits the server itself (id 0) and the mailboxes that may have work
 * (mailbox_survey.h), with WHAT 0. After that, a mailbox is visited promptly when a commit creates, deletes or renames
 * it, or changes its rights, scripts or IMAP events. WHAT then has these bits of enum store_change_bit.
 *
 * Work that depends on time instead of changes iterates over the names on its own schedule, with a struct name_walk. */
#ifndef ROOST_BACKEND_BACKGROUND_MAILBOX_WALK_H
#define ROOST_BACKEND_BACKGROUND_MAILBOX_WALK_H

#include "background.h"

extern struct background_job mailbox_walk;

/* These three are for any thread. Visit a mailbox as if a commit had changed WHAT. */
void mailbox_walk_examine(mailbox_id_t id, uint32_t what);
/* Visit the server and the mailboxes that may have work again. */
void mailbox_walk_restart(void);
/* Whether those have all been visited in this term, and since the last restart. */
bool mailbox_walk_is_complete(void);

/* Wait until the mailboxes of all commits so far have been visited. False: T cannot continue. */
bool mailbox_walk_await(struct task *t);

/* An iterator over the names of all partitions, in their order. It changes to a new view now and then, so it can miss
 * or repeat a mailbox that is renamed meanwhile. Set STORES, and zero the rest. Not on a loop. */
struct name_walk {
	struct store_set *stores;

	/* The current mailbox. */
	struct store_view *view;
	bool is_new_view; /* the previous mailbox was read in another one */
	struct bytes name;
	mailbox_id_t id;

	/* Private. */
	struct view_names names;
	struct buffer from;
	size_t count;
	bool has_failed;
};

bool name_walk_next(struct name_walk *w);
/* Close the view, so that the caller may wait. NAME remains valid. */
void name_walk_pause(struct name_walk *w);
/* After a pause: return the current mailbox once more. */
void name_walk_repeat(struct name_walk *w);
/* False: a part of the index could not be read. */
bool name_walk_end(struct name_walk *w);

#endif
