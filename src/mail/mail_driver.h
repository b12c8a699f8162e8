/* mail_driver.h - how the mail layer changes a server: the functions that its host supplies.
 *
 * A backend passes requests to its member, which replicates them. A unit test applies them to plain stores. They are
 * called on a client's loop, unless noted. A request is answered on that loop, exactly once, and never from within the
 * call. */
#ifndef ROOST_MAIL_MAIL_DRIVER_H
#define ROOST_MAIL_MAIL_DRIVER_H

#include "local_member.h"

struct mail_server;

/* Changes of mailboxes that are moving to another server are held at a gate. */
enum move_gate_state {
	MOVE_GATE_OPEN,   /* changes are done; as where nothing was set */
	MOVE_GATE_FROZEN, /* they wait; a member that is not master now answers that it is not */
	MOVE_GATE_MOVED,  /* they are another server's */
};
/* A change of the mailbox list, which has steps at the directory before and after its intents. It passes the gate as a
 * unit: it does not begin while its tree is frozen, and the barrier of a freeze waits until it has ended. */
struct move_gate_pass {
	const struct intent *intents; /* lent, as REQUEST, until move_gate_leave() */
	size_t count;
	const struct member_request *request; /* with which the intents are submitted */
	struct list in_gate;
};
enum name_lookup {
	NAME_LOOKUP_DONE,
	NAME_LOOKUP_WAITS, /* ask again soon */
	NAME_LOOKUP_UNAVAILABLE,
	NAME_LOOKUP_REFUSED, /* there is no single usable name */
};

struct mail_driver {
	/* Commit an intent, whose ids are tagged (store_set.h), on the partition that it concerns. */
	void (*submit)(struct mail_server *s, struct member_request *r);
	/* Send a command to the directory of the cluster. */
	void (*call_directory)(struct mail_server *s, struct member_directory_request *r);
	/* Replace a damaged journal entry with another member's copy. */
	void (*repair)(struct mail_server *s, size_t partition, struct member_repair *r);
	/* Between these calls the store and the directory may disagree about the mailbox NAME. */
	void (*name_begin)(struct mail_server *s, struct bytes name);
	void (*name_end)(struct mail_server *s, struct bytes name);
	/* Compare the mailboxes with the directory's records again, and correct the records. */
	void (*compare_list)(struct mail_server *s);
	/* MOVE_GATE_OPEN: P is admitted, and leave_gate() must follow. MOVE_GATE_FROZEN: ask again later. */
	enum move_gate_state (*enter_gate)(struct mail_server *s, struct move_gate_pass *p);
	void (*leave_gate)(struct mail_server *s, struct move_gate_pass *p);
	/* Whether no mailbox is held at the gate. */
	bool (*gate_is_idle)(struct mail_server *s);
	/* Whether this member is the master. */
	bool (*may_serve)(struct mail_server *s);
	/* Set NAME_R to the canonical form of the user name GIVEN, if that is to be replaced. WAITED_MS is the time
	 * since the first call for it. */
	enum name_lookup (*canonical_name)(struct mail_server *s, struct bytes given, uint64_t waited_ms,
	                                   struct buffer *name_r);
	/* Whether the server runs scripts for IMAP events (event_script.h). Any thread. */
	bool (*runs_event_scripts)(const struct mail_server *s);
	/* USER has added A's new UIDs to A's mailbox: copied or moved from the mailbox FROM, or appended if that is 0.
	 */
	void (*arrived)(struct mail_server *s, struct bytes user, mailbox_id_t from, bool is_move,
	                const struct intent_answer *a);
};

#endif
