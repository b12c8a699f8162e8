/* term.c - the arbiter's decisions as functions of the present term and a claim. */
#include "term.h"

#include "history.h"
#include "words.h"

bool term_has_member(struct bytes words, struct bytes member)
{
	struct bytes word;

	while (words_next(&words, &word)) {
		if (bytes_equal(word, member))
			return true;
	}
	return false;
}

static bool is_subset(struct bytes words, struct bytes of)
{
	struct bytes word;

	while (words_next(&words, &word)) {
		if (!term_has_member(of, word))
			return false;
	}
	return true;
}

const char *term_refusal(const struct term *now, struct bytes member, uint64_t asked_epoch, struct bytes master,
                         struct bytes in_sync)
{
	if (now->epoch == 0)
		return "the server has no configuration yet";
	if (now->held_epoch != 0)
		return "the record may be out of date";
	if (asked_epoch != now->epoch)
		return "the epoch is another";
	if (!term_has_member(now->in_sync, member))
		return "not a member of the in-sync set";
	if (master.n == 0 || !term_has_member(in_sync, master))
		return "the master must be in the in-sync set";
	if (!term_has_member(now->in_sync, master))
		return "the new master is not in the present in-sync set";
	if (bytes_equal(member, now->master))
		return NULL;
	if (!bytes_equal(master, member))
		return "only the master may name another";
	if (!is_subset(in_sync, now->in_sync))
		return "only the master may add members";
	return NULL;
}

bool term_is_behind(const struct term *now, const struct term *shown)
{
	if (shown->epoch != now->epoch)
		return shown->epoch > now->epoch && shown->epoch <= MAX_EPOCH;
	return shown->master.n > 0 &&
	       (!bytes_equal(shown->master, now->master) || !is_subset(shown->in_sync, now->in_sync) ||
	        !is_subset(now->in_sync, shown->in_sync));
}

/* Of two terms with one epoch, the one that is serving wins. Otherwise a member knows better than the record. */
static bool is_newer(const struct term *now, const struct term_claim *a, const struct term_claim *b)
{
	if (a->last.epoch != b->last.epoch)
		return a->last.epoch > b->last.epoch;
	if (a->is_serving != b->is_serving)
		return a->is_serving;
	return term_is_behind(now, &a->last) && !term_is_behind(now, &b->last);
}

/* NULL: no member knows a configuration as new as NOW. */
static const struct term_claim *newest(const struct term *now, const struct term_claim *claims, size_t count)
{
	const struct term_claim *best = NULL;

	for (size_t i = 0; i < count; i++) {
		if (claims[i].last.epoch > 0 && claims[i].last.epoch >= now->epoch &&
		    (best == NULL || is_newer(now, &claims[i], best)))
			best = &claims[i];
	}
	return best;
}

static uint64_t highest_epoch(const struct term *now, const struct term_claim *best)
{
	uint64_t epoch = best != NULL ? best->last.epoch : now->epoch;

	return epoch > now->held_epoch ? epoch : now->held_epoch;
}

bool term_have_all_joined(const struct term_claim *claims, size_t count, struct bytes in_sync)
{
	size_t joined = 0, expected = 0;
	struct bytes word;

	while (words_next(&in_sync, &word)) {
		size_t i = 0;

		while (i < count && !bytes_equal(claims[i].member, word))
			i++;
		if (i == count)
			return false;
	}
	for (size_t i = 0; i < count; i++) {
		joined += !claims[i].is_remote;
		expected = claims[i].members > expected ? claims[i].members : expected;
	}
	return joined >= expected;
}

bool term_may_hide_data(const struct term_claim *claims, size_t count)
{
	bool lacks_member = false;

	for (size_t i = 0; i < count; i++) {
		if (claims[i].last.epoch > 0)
			return false;
		lacks_member = lacks_member || claims[i].members + claims[i].remotes > count;
	}
	return lacks_member;
}

static bool has_rival(const struct term_claim *claims, size_t count, struct bytes master)
{
	for (size_t i = 0; i < count; i++) {
		if (claims[i].is_serving && !bytes_equal(claims[i].member, master))
			return true;
	}
	return false;
}

/* A master that has shrunk its set commits the waiting entries before it journals that term. If it has restarted since,
 * only the lost record knew that the other members lack them. */
static bool may_have_shrunk_set(const struct term_claim *claims, size_t count, struct bytes master)
{
	for (size_t i = 0; i < count; i++) {
		if (bytes_equal(claims[i].member, master))
			return claims[i].is_complete && !claims[i].is_serving && !has_rival(claims, count, master);
	}
	return false;
}

bool term_first(const struct term *now, const struct term_claim *claims, size_t count, struct term *next_r)
{
	const struct term_claim *best = newest(now, claims, count);
	const struct term *last = best != NULL ? &best->last : now;
	uint64_t epoch = highest_epoch(now, best);

	if (last->epoch == 0) {
		size_t i = 0;

		while (i < count && claims[i].is_remote)
			i++;
		if (i < count)
			*next_r = (struct term){ .epoch = 1, .master = claims[i].member, .in_sync = claims[i].member };
		return i < count;
	}
	if ((best == NULL || !best->is_serving || last->epoch < epoch) &&
	    !term_have_all_joined(claims, count, last->in_sync))
		return false;
	/* A new epoch: nobody may still act on the old one. */
	*next_r = (struct term){ .epoch = epoch + (has_rival(claims, count, last->master) ? HISTORY_GAP : 1),
		                 .master = last->master,
		                 .in_sync = may_have_shrunk_set(claims, count, last->master) ? last->master
		                                                                             : last->in_sync };
	return true;
}

struct term term_forced(const struct term *now, const struct term_claim *claims, size_t count, struct bytes member)
{
	return (struct term){ .epoch = highest_epoch(now, newest(now, claims, count)) + HISTORY_GAP,
		              .master = member,
		              .in_sync = member };
}
