/* relief.h - decides when a member replaces a master that the frontends get no service from. Pure.
 *
 * The partner decides, because the master cannot be relied on, and because only the partner knows whether its own disk
 * is the cause. Every member receives all complaints, and so counts the moves for itself.
 * docs/reference/status.md has the rules. */
#ifndef ROOST_REPLICA_RELIEF_H
#define ROOST_REPLICA_RELIEF_H

#include <stddef.h>
#include <stdint.h>

enum relief_stance { RELIEF_COMPLAINS, RELIEF_ABSTAINS, RELIEF_OBJECTS };

/* As in complaint_line.h. */
struct relief_complaint {
	uint64_t frontend; /* a hash of its name */
	uint64_t frontends;
	size_t partner;
	enum relief_stance stance;
	uint64_t kinds, age_ms;
	bool is_silent, is_only_of_probes;
};

/* Zero-initialise. */
struct relief {
	struct relief_vote {
		struct relief_complaint c;
		uint64_t at_ms;
	} * votes;
	size_t vote_count;
	uint64_t first_vote_ms; /* of the present series */
	uint64_t epoch;
	int master;
	uint64_t first_majority_ms; /* of the present series of majorities */
	uint64_t majority_ms;       /* when the complaints have last had a majority */
	uint64_t asked_ms;          /* for a hand-over, in this epoch */
	bool has_forced;
	unsigned moves; /* recent ones */
	uint64_t moved_ms;
	bool was_futile; /* the complaints have continued after the last one */
};

struct relief_facts {
	uint64_t now_ms, lease_ms;
	size_t self;
	bool could_take_over;
	bool is_async;
	bool shares_cause;  /* this member would fail those requests too */
	uint64_t sync_ms;   /* of this member's slowest disk: its last syncs, or the running one */
	uint64_t lagged_ms; /* when one of its loops for clients was last late, or 0 */
};

enum relief_step {
	RELIEF_WAIT,
	RELIEF_ASK,   /* the master for a hand-over */
	RELIEF_FORCE, /* request the term without the master, and wait out its lease */
};

void relief_note_term(struct relief *r, uint64_t epoch, int master, uint64_t now_ms);
/* Frontends repeat their complaints, so nothing else has to drive the steps. */
enum relief_step relief_note_complaint(struct relief *r, const struct relief_complaint *c,
                                       const struct relief_facts *x);
/* Whether this member has asked for the role in this term, and the complaints continue. */
bool relief_is_under_way(const struct relief *r, uint64_t now_ms);
/* For how long the role must still stay where it is. */
uint64_t relief_wait_ms(const struct relief *r, uint64_t now_ms);
void relief_fini(struct relief *r);

#endif
