/* sim_arbiter.c - the directory as the members' arbiter: the real rules (term.h) in the directory's order: what is
 * granted is durable and told to all before it is answered. It forgets connections when it goes down, configurations
 * only when it is replaced by an old copy. */
#include <string.h>

#include "partition_claim.h"
#include "term.h"
#include "sim.h"

void sim_arbiter_tell_config(struct sim *s, int member)
{
	struct packet p = { .kind = PACKET_CONFIG,
		            .conn = s->joined[member],
		            .epoch = s->epoch,
		            .master = s->master,
		            .in_sync = s->in_sync };

	move_describe(s, &p);
	if (s->joined[member] != 0 && s->epoch != 0)
		sim_send(s, ARBITER, member, &p);
}

static void set_config(struct sim *s, uint64_t epoch, int master, member_set_t in_sync)
{
	char words[8];

	s->epoch = epoch;
	s->master = master;
	s->in_sync = in_sync;
	s->held_epoch = 0;
	s->copies[s->grants % SIM_COPIES] = (struct sim_config){ epoch, master, in_sync };
	sim_trace(s, "arbiter: epoch %llu, master %s, in-sync {%s}", (unsigned long long)epoch, sim_names[master],
	          (const char *)sim_words(in_sync, words).p);
	for (int i = 0; i < (int)s->count; i++)
		sim_arbiter_tell_config(s, i);
	check_grant(s);
}

static struct term term_of(const struct sim_config *c, char words[8])
{
	if (c->epoch == 0)
		return (struct term){ 0 };
	return (struct term){ .epoch = c->epoch,
		              .master = bytes_of(sim_names[c->master]),
		              .in_sync = sim_words(c->in_sync, words) };
}

static struct term record(const struct sim *s, char words[8])
{
	struct term now = term_of(&(struct sim_config){ s->epoch, s->master, s->in_sync }, words);

	now.held_epoch = s->held_epoch;
	return now;
}

static void take_ask(struct sim *s, const struct packet *p)
{
	char now_words[8], asked_words[8];
	const struct term now = record(s, now_words);
	struct packet answer = { .kind = PACKET_ANSWER, .conn = p->conn, .epoch = p->epoch };
	const char *refusal = term_refusal(&now, bytes_of(sim_names[p->from]), p->epoch, bytes_of(sim_names[p->master]),
	                                   sim_words(p->in_sync, asked_words));

	answer.is_granted = refusal == NULL || s->bug == BUG_STALE_EPOCH;
	if (s->held_epoch != 0)
		answer.at = s->now + LEASE_MS * MS / 2;
	if (answer.is_granted) {
		set_config(s, s->epoch + 1, p->master, p->in_sync);
	} else {
		sim_trace(s, "arbiter: %s is refused: %s", sim_names[p->from], refusal);
		if (s->joined[p->from] == p->conn)
			sim_arbiter_tell_config(s, p->from);
	}
	/* Of a connection that has gone meanwhile nobody hears, but what was asked on it holds. */
	if (s->joined[p->from] == p->conn)
		sim_send(s, ARBITER, p->from, &answer);
}

static member_set_t set_of(struct bytes words)
{
	member_set_t set = 0;

	for (int i = 0; i < SIM_MEMBERS_MAX; i++) {
		if (term_has_member(words, bytes_of(sim_names[i])))
			set |= (member_set_t)1 << i;
	}
	return set;
}

/* In the order in which members joined. */
static size_t gather_claims(const struct sim *s, struct term_claim *claims, char words[][8])
{
	size_t count = 0;

	for (size_t i = 0; i < s->join_count; i++) {
		int m = s->join_order[i];

		if (s->joined[m] != 0)
			claims[count++] = (struct term_claim){ .member = bytes_of(sim_names[m]),
				                               .last = term_of(&s->claims[m], words[m]),
				                               .is_serving = s->is_serving[m],
				                               .is_complete = s->is_complete[m] &&
				                                              s->bug != BUG_TRUST_SET,
				                               .members = s->count };
	}
	return count;
}

static void set_term(struct sim *s, const struct term *term)
{
	set_config(s, term->epoch, __builtin_ctz(set_of(term->master)), set_of(term->in_sync));
}

static void try_first(struct sim *s)
{
	struct term_claim claims[SIM_MEMBERS_MAX];
	char words[SIM_MEMBERS_MAX][8], now_words[8];
	const struct term now = record(s, now_words);
	struct term first;

	if ((s->epoch == 0 || s->held_epoch != 0) && term_first(&now, claims, gather_claims(s, claims, words), &first))
		set_term(s, &first);
}

/* The claim of MEMBER may show that the record is behind. All members join again when a hold begins. */
static void compare_claim(struct sim *s, int member)
{
	char words[8], now_words[8];
	const struct term now = record(s, now_words), shown = term_of(&s->claims[member], words);

	if (s->epoch == 0 || shown.epoch <= s->held_epoch || !term_is_behind(&now, &shown))
		return;
	sim_trace(s, "arbiter: %s knows a term %llu that is not on record", sim_names[member],
	          (unsigned long long)shown.epoch);
	for (int i = 0; s->held_epoch == 0 && i < (int)s->count; i++) {
		sim_close(s, ARBITER, i, s->joined[i]);
		s->joined[i] = 0;
	}
	s->held_epoch = shown.epoch;
}

/* Whether the member may join with that disk; else it is told to come again, or is left alone. */
static bool is_claim_good(struct sim *s, const struct packet *p)
{
	char words[8], noted[RUN_TEXT], claimed[RUN_TEXT];
	const struct term now = { .epoch = s->epoch,
		                  .master = bytes_of(sim_names[s->master]),
		                  .in_sync = sim_words(s->in_sync, words),
		                  .partitions = machine_write_run(noted, p->from, &s->noted[p->from], 1) };
	const struct partition_claim claim = { .member = bytes_of(sim_names[p->from]),
		                               .partition = machine_write_run(claimed, -1, &p->run, SIM_TOKENS) };
	enum claim_verdict verdict;
	bool is_old;

	verdict = s->epoch == 0 || s->noted[p->from].id == 0 || s->bug == BUG_OLD_COPY || s->bug == BUG_ANY_DISK
	                  ? CLAIM_GRANTED
	                  : partition_claim_decide(&now, &claim, &is_old);
	if (verdict == CLAIM_GRANTED) {
		if (s->epoch != 0 && s->noted[p->from].id != 0 &&
		    partition_is_other(bytes_from(now.partitions, 2), claim.partition))
			set_config(s, s->epoch + 1, s->master, s->in_sync);
		s->was_seen[p->from] = s->was_seen[p->from] && s->noted[p->from].tokens[0] == p->run.tokens[0];
		s->noted[p->from] = p->run;
		return true;
	}
	sim_trace(s, "arbiter: %s has %s", sim_names[p->from],
	          verdict == CLAIM_RENEWS ? "an old copy, which will do" : "the wrong disk");
	sim_send(s, ARBITER, p->from,
	         &(struct packet){ .kind = verdict == CLAIM_RENEWS ? PACKET_RENEW : PACKET_REFUSED, .conn = p->conn });
	if (verdict != CLAIM_RENEWS)
		sim_close(s, ARBITER, p->from, p->conn);
	return false;
}

static void take_join(struct sim *s, const struct packet *p)
{
	const struct packet joined = { .kind = PACKET_JOINED, .conn = p->conn };
	bool is_known = false;

	/* Who has joined is asked whether it lives, and says so on that connection: the newcomer is another process, or
	 * was one. */
	if (s->joined[p->from] != 0 && s->members[p->from].is_alive &&
	    s->members[p->from].directory == s->joined[p->from]) {
		sim_trace(s, "arbiter: %s has joined as another process", sim_names[p->from]);
		sim_close(s, ARBITER, p->from, p->conn);
		return;
	}
	if (!is_claim_good(s, p))
		return;
	/* The newer connection is the member's. */
	sim_close(s, ARBITER, p->from, s->joined[p->from]);
	s->joined[p->from] = p->conn;
	s->claims[p->from].epoch = p->epoch;
	s->claims[p->from].master = p->master;
	s->claims[p->from].in_sync = p->in_sync;
	s->is_serving[p->from] = p->is_serving;
	s->is_complete[p->from] = p->is_complete;
	for (size_t i = 0; i < s->join_count; i++)
		is_known = is_known || s->join_order[i] == p->from;
	if (!is_known)
		s->join_order[s->join_count++] = p->from;
	sim_arbiter_tell_config(s, p->from);
	sim_send(s, ARBITER, p->from, &joined);
	compare_claim(s, p->from);
	try_first(s);
}

void sim_arbiter_take(struct sim *s, struct packet *p)
{
	if (!s->is_arbiter_up || p->conn < s->first_conn) {
		if (p->kind != PACKET_CLOSED)
			sim_close(s, ARBITER, p->from, p->conn);
	} else if (p->kind == PACKET_JOIN) {
		take_join(s, p);
	} else if (p->kind == PACKET_ASK) {
		/* Also of a connection that has since gone: it was on its way, perhaps by way of another mupdate
		 * server. */
		take_ask(s, p);
	} else if (p->kind == PACKET_CLOSED && s->joined[p->from] == p->conn) {
		s->joined[p->from] = 0;
	}
	packet_free(p);
}

void sim_arbiter_down(struct sim *s, uint64_t until)
{
	if (!s->is_arbiter_up)
		return;
	s->is_arbiter_up = false;
	s->arbiter_up_at = until;
	sim_trace(s, "arbiter: down");
	for (int i = 0; i < (int)s->count; i++) {
		/* Its last words, answers among them, may never leave the machine. */
		sim_lose_packets(s, ARBITER, i);
		sim_close(s, ARBITER, i, s->joined[i]);
		s->joined[i] = 0;
	}
}

void sim_arbiter_replace(struct sim *s, bool is_import, uint64_t until)
{
	const struct sim_config *copy;

	if (s->grants == 0)
		return;
	sim_arbiter_down(s, until);
	copy = &s->copies[sim_random(s, s->grants < SIM_COPIES ? s->grants : SIM_COPIES)];
	s->epoch = copy->epoch;
	s->master = copy->master;
	s->in_sync = copy->in_sync;
	s->held_epoch = is_import && s->bug != BUG_TRUST_EXPORT ? s->epoch : 0;
	s->is_replaced = true;
	s->may_have_forked = s->may_have_forked || !is_import;
	sim_trace(s, "arbiter: is back at epoch %llu", (unsigned long long)s->epoch);
}

/* "roost promote --yes" */
static void force(struct sim *s, int to)
{
	const struct member *m = &s->members[to];
	struct term_claim claims[SIM_MEMBERS_MAX];
	char words[SIM_MEMBERS_MAX][8], now_words[8];
	const struct term now = record(s, now_words);
	struct term next;

	if (s->joined[to] == 0 || m->disk.safe == 0 || m->disk.safe < m->first_complete_lsn)
		return;
	next = term_forced(&now, claims, gather_claims(s, claims, words), bytes_of(sim_names[to]));
	s->may_have_forked = true;
	set_term(s, &next);
}

void sim_arbiter_promote(struct sim *s, int to)
{
	const struct packet p = { .kind = PACKET_PROMOTE,
		                  .conn = s->epoch == 0 ? 0 : s->joined[s->master],
		                  .master = to };

	if (s->held_epoch != 0 && s->is_careless)
		force(s, to);
	else if (s->held_epoch == 0 && p.conn != 0)
		sim_send(s, ARBITER, s->master, &p);
	/* Sometimes the successor does not wait for the hand-over, as after the frontends' complaints. */
	if (s->now % 3 == 0 && to != s->master && s->joined[to] != 0)
		sim_send(s, ARBITER, to,
		         &(struct packet){ .kind = PACKET_PROMOTE, .conn = s->joined[to], .master = to });
}
