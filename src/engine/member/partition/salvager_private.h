/* salvager_private.h - the state that salvager.c and salvager_copies.c share. On the writer loop. */
#ifndef ROOST_MEMBER_SALVAGER_PRIVATE_H
#define ROOST_MEMBER_SALVAGER_PRIVATE_H

#include "backoff.h"
#include "map.h"
#include "member_partition.h"
#include "salvage_file.h"

struct held {
	struct salvage_file *file;
	bool *is_sent;    /* and not answered */
	size_t next;      /* the first that may be pending */
	size_t next_copy; /* the next item to consider in this pass over the archived copies */
};

struct salvager {
	struct held *held;
	size_t count;
	size_t sent; /* in all */
	uint64_t sent_bytes;
	size_t unsaved;
	bool has_names_sent; /* mailboxes are being made or renamed: what comes after has to wait */
	uint64_t look_ms, not_before_ms;
	struct backoff backoff; /* of what the master could not take yet */
	uint64_t kept, pending;
	bool is_pumping;

	struct map open_copies; /* the keys of the archived copies that were not done at the last tick */
	bool is_reading;
	uint64_t read_ms; /* no copy is read before this time */
	struct backoff read_backoff;
};

/* ---- salvager.c ---- */

/* NULL if there is no such file. */
struct held *salvager_find_held(const struct salvager *s, struct salvage_name name);
bool salvager_is_done(struct member_partition *p, struct held *h, size_t i);
bool salvager_may_send(struct member_partition *p);
void salvager_send_item(struct member_partition *p, struct held *h, size_t i, const struct salvage_item *item,
                        bool is_forced);
void salvager_take_result(struct member_partition *p, struct held *h, size_t i, const struct salvage_fate *fate);
void salvager_send_pending(struct member_partition *p);

/* ---- salvager_copies.c ---- */

void salvager_find_open_copies(struct member_partition *p);
bool salvager_waits_for_copy(const struct salvager *s, const struct salvage_item *item, bool is_forced);
void salvager_read_next_copy(struct member_partition *p);

#endif
