/* on_directory.c - the directory's word: configurations, answers, and its absence. */
#include "replica_private.h"

#include "words.h"

/* What a master alone has said of newer epochs is forgotten where the directory, which is there, says nothing of them
 * for so many leases after an older one. */
#define UNCONFIRMED_LEASES 10

member_set_t replica_set_of(const struct replica *r, struct bytes words)
{
	member_set_t set = 0;
	struct bytes word;

	while (words_next(&words, &word)) {
		for (size_t i = 0; i < r->o.count; i++) {
			if (bytes_equal_str(word, r->o.names[i]))
				set |= MEMBER_BIT(i);
		}
	}
	return set;
}

int replica_number_of(const struct replica *r, struct bytes name)
{
	for (size_t i = 0; i < r->o.count; i++) {
		if (bytes_equal_str(name, r->o.names[i]))
			return (int)i;
	}
	return -1;
}

void replica_append_epoch(struct replica *r)
{
	struct replica_action *a = replica_act(r, ACTION_APPEND_EPOCH);

	a->epoch = r->epoch;
	a->master = (size_t)r->master;
	a->in_sync = r->in_sync;
	a->skips = r->skips;
}

/* Whether a master of before us may have told clients of entries that we have not. Not if we ourselves were the last
 * one and have begun that term; nor if OLD_MASTER has handed over, which it does only to who has all: who takes over
 * without being asked to leaves it out of the set. */
bool replica_may_lack(const struct replica *r, int old_master, uint64_t old_epoch)
{
	/* In either mode, a term behind a gap follows a history that this member may not have. */
	if (r->last > 0 && r->epoch - history_epoch(&r->history, r->last) >= HISTORY_GAP)
		return true;
	if (!r->o.is_async || r->last == 0 || r->o.count == 1)
		return false;
	if (old_master == (int)r->o.self)
		return r->epoch != old_epoch + 1 || history_epoch(&r->history, r->last) != old_epoch;
	return old_master < 0 || (r->in_sync & MEMBER_BIT(old_master)) == 0;
}

void replica_take_role(struct replica *r)
{
	struct replica_action *a;

	r->role = REPLICA_MASTER;
	r->opened_lsn = 0;
	r->needs = 0;
	r->is_opened = r->is_gathering = r->is_unconfirmed = false;
	r->hand_over_to = -1;
	r->beacon_ms = 0;
	r->is_welcome = r->is_stuck = r->is_forked = false;
	for (size_t i = 0; i < r->o.count; i++) {
		struct replica_peer *p = &r->peers[i];

		/* Who is connected did so to follow another term, or us in an earlier one: all say HELLO again. */
		if (p->is_connected) {
			a = replica_act(r, ACTION_DISCONNECT);
			a->peer = i;
		}
		*p = (struct replica_peer){ .lost_ms = r->now_ms, .progress_ms = r->now_ms };
	}
	a = replica_act(r, ACTION_ROLE);
	a->epoch = r->epoch;
}

void replica_become_follower(struct replica *r)
{
	bool was_master = r->role == REPLICA_MASTER;
	struct replica_action *a;

	r->role = REPLICA_FOLLOWER;
	r->is_opened = r->is_gathering = r->is_unconfirmed = false;
	r->opened_lsn = 0;
	r->hand_over_to = -1;
	r->is_welcome = r->is_stuck = r->is_forked = false;
	r->heard_committed = r->heard_replicated = 0;
	replica_set_gate(r, false);
	if (was_master)
		(void)replica_act(r, ACTION_STOP_STREAMS);
	a = replica_act(r, ACTION_ROLE);
	a->epoch = r->epoch;
	for (size_t i = 0; i < r->o.count; i++) {
		if (r->peers[i].is_connected) {
			a = replica_act(r, ACTION_DISCONNECT);
			a->peer = i;
		}
		r->peers[i] = (struct replica_peer){ 0 };
	}
	if (r->master >= 0 && (size_t)r->master != r->o.self) {
		a = replica_act(r, ACTION_CONNECT);
		a->peer = (size_t)r->master;
	}
}

void replica_take_up(struct replica *r, uint64_t epoch, int master, member_set_t in_sync)
{
	int old_master = r->master;
	uint64_t old_epoch = r->epoch;
	const bool may_be_inherited = r->first_told_epoch == 0 || epoch <= r->first_told_epoch;

	r->epoch = epoch;
	r->master = master;
	r->in_sync = in_sync;
	r->passed_over.epoch = 0;
	/* A later epoch settles a question about an earlier one. */
	if (r->ask.is_open && r->ask.epoch < r->epoch)
		r->ask.is_open = false;
	r->heard_ms = r->now_ms;
	if (r->master != (int)r->o.self) {
		/* The term may belong to a later process of the member that has ended. */
		if (r->master == r->promised_to)
			r->has_promised_ended = false;
		/* Only the in-sync set changed: what we follow is the same. */
		if (r->role == REPLICA_FOLLOWER && r->master == old_master)
			return;
		replica_become_follower(r);
		return;
	}
	if (!replica_is_whole(r)) {
		/* Another in-sync member takes over when it hears nothing of us. */
		replica_become_follower(r);
		replica_act(r, ACTION_REPORT)->text =
			"the directory names this member master, but what it has is not whole: it does not act; if there is no other, restore a "
			"backup, or begin again without mail (roost replace --yes)";
		return;
	}
	if (r->role == REPLICA_MASTER && old_master == (int)r->o.self && r->opened_lsn != 0) {
		/* Our own change of the in-sync set: the term goes on in the next epoch. */
		r->skips = false;
		r->is_unconfirmed = r->is_unconfirmed && may_be_inherited;
		replica_append_epoch(r);
		/* The answers repeat what was ignored. Otherwise a commit would wait for the next regular beacon. */
		if (r->has_ignored_ack && !r->is_failed)
			replica_beacon(r);
		r->has_ignored_ack = false;
		return;
	}
	if (may_be_inherited && (r->last > 0 ? epoch >= history_epoch(&r->history, r->last) : epoch > 1)) {
		/* We were master when we went down, with this journal or the one that was given up. Whether a lease of
		 * that life still holds cannot be known, and PacificA's configurations name one life of a primary: ask
		 * for the next epoch before acting. */
		replica_become_follower(r);
		return;
	}
	/* A directory that had lost terms has granted an epoch that the journal already has: ask for the next. */
	if (epoch <= history_epoch(&r->history, r->last)) {
		replica_become_follower(r);
		return;
	}
	r->skips = replica_may_lack(r, old_master, old_epoch);
	replica_take_role(r);
	replica_append_epoch(r);
}

static void believe_directory(struct replica *r, uint64_t epoch, int master, member_set_t in_sync)
{
	if (r->first_told_epoch == 0)
		r->first_told_epoch = epoch;
	if (epoch > r->epoch)
		replica_take_up(r, epoch, master, in_sync);
}

void replica_on_config(struct replica *r, const struct replica_event *ev)
{
	uint64_t epoch = ev->term.epoch;
	int master = replica_number_of(r, ev->term.master);
	member_set_t in_sync = replica_set_of(r, ev->term.in_sync);

	if (epoch < r->epoch || epoch == 0 || (epoch == r->epoch && r->first_told_epoch != 0))
		return;
	if (epoch >= r->seen_epoch) {
		believe_directory(r, epoch, master, in_sync);
		return;
	}
	/* Old news: a term that was over before the master that we have heard since began. Taking it up would put
	 * entries of an old epoch behind those of a newer one. What is in force now will follow. */
	if (epoch <= r->passed_over.epoch)
		return;
	r->passed_over.epoch = epoch;
	r->passed_over.master = master;
	r->passed_over.in_sync = in_sync;
	r->passed_over.since_ms = r->now_ms;
}

void replica_reconsider(struct replica *r)
{
	uint64_t journaled = history_epoch(&r->history, r->last);

	if (r->passed_over.epoch == 0 || !r->is_directory_up ||
	    r->now_ms < r->passed_over.since_ms + UNCONFIRMED_LEASES * r->o.lease_ms)
		return;
	/* What the journal has is certain, whatever the directory says. */
	r->seen_epoch = journaled;
	if (r->passed_over.epoch < journaled)
		return;
	replica_act(r, ACTION_REPORT)->text =
		"the master spoke of an epoch that the directory does not know: the directory is followed";
	believe_directory(r, r->passed_over.epoch, r->passed_over.master, r->passed_over.in_sync);
	r->passed_over.epoch = 0;
}

void replica_on_ask_answered(struct replica *r, const struct replica_event *ev)
{
	bool was_hand_over;

	if (!r->ask.is_open || r->ask.epoch != ev->epoch)
		return; /* settled by a configuration that came before the answer */
	was_hand_over = r->role == REPLICA_MASTER && r->hand_over_to >= 0 && r->ask.master == (size_t)r->hand_over_to;
	r->ask.is_open = false;
	/* A member that another partition cannot take in keeps no other one out. The clock says whose turn it is: cores
	 * that each went on to the next member might never want the same one. */
	if ((r->ask.in_sync & ~r->in_sync) != 0)
		r->ready_from = (size_t)(2 * r->now_ms / r->o.lease_ms % r->o.count);
	if (was_hand_over && !ev->is_granted) {
		r->hand_over_to = -1;
		replica_act(r, ACTION_REPORT)->text = "the directory refused the hand-over; the reign goes on";
	}
	replica_advance(r);
}

void replica_on_ask_lost(struct replica *r)
{
	r->ask.is_lost = r->ask.is_open;
}

void replica_on_directory(struct replica *r, bool is_up)
{
	struct replica_action *a;

	r->is_directory_up = is_up;
	r->passed_over.since_ms = r->now_ms; /* it has yet to say what is in force */
	/* With the directory, a new term is quicker, and does not need every member. */
	if (is_up && r->is_gathering)
		replica_become_follower(r);
	if (!is_up || !r->ask.is_open || !r->ask.is_lost)
		return;
	/* Whether it was granted is not known, and reading would not tell: it may still be on its way. The same
	 * question, asked again behind it, settles both. */
	r->ask.is_lost = false;
	a = replica_act(r, ACTION_ASK);
	a->epoch = r->ask.epoch;
	a->master = r->ask.master;
	a->in_sync = r->ask.in_sync;
}
