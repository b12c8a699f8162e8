/* clock_exchange.c - sends this host's reading of its clock at each connection and then periodically. A master begins
 * when an ACK shows that its follower can read it, and the follower begins when it has received one. */
#include "clock_exchange.h"

#include "clock.h"
#include "link.h"
#include "member_private.h"
#include "time_trust.h"

#define CLOCK_EXCHANGE_MS 4500 /* so that it is due at each tick of a resting writer */
/* An answer that took longer shows a time that has passed. */
#define CLOCK_ANSWER_MS 10000

static void note_directory_clock(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct clock_exchange *x = arg;

	if (outcome == MUPDATE_OUTCOME_OK && clock_mono_ms() < x->asked_ms + CLOCK_ANSWER_MS)
		time_trust_compare("the mupdate server", CLOCK_PARTNER, text);
	x->asked_ms = 0;
	x->due_ms = outcome == MUPDATE_OUTCOME_OK ? clock_mono_ms() + CLOCK_EXCHANGE_MS : 0;
}

void clock_exchange_ask_directory(struct local_member *m)
{
	struct buffer reading = { 0 };
	struct bytes argument;

	time_trust_reading(&reading);
	argument = buffer_bytes(&reading);
	m->clocks = (struct clock_exchange){ .asked_ms = clock_mono_ms() };
	if (reading.n > 0 && mupdate_client_level(m->directory) > 1)
		(void)mupdate_client_send(m->directory, "XCLOCK", &argument, 1, NULL, note_directory_clock, &m->clocks);
	buffer_fini(&reading);
}

static void send_clock_reading(struct link *l)
{
	struct peer_message msg = { .type = MESSAGE_CLOCK, .epoch = replica_epoch(l->writer->core) };
	struct buffer reading = { 0 };

	time_trust_reading(&reading);
	msg.raw = buffer_bytes(&reading);
	l->clock_due_ms = clock_mono_ms() + CLOCK_EXCHANGE_MS;
	if (reading.n > 0)
		link_send(l, &msg);
	buffer_fini(&reading);
}

void clock_exchange_message(struct link *l, const struct peer_message *msg)
{
	const struct writer *w = l->writer;

	if (w->number != 0 || (msg->type == MESSAGE_ACK && (msg->committed & MESSAGE_ACK_READS_CLOCK) == 0))
		return;
	if (msg->type == MESSAGE_CLOCK)
		time_trust_compare(w->peers[l->peer].name, l->is_incoming ? CLOCK_PARTNER : CLOCK_MASTER, msg->raw);
	if (l->clock_due_ms == 0)
		send_clock_reading(l);
}

void clock_exchange_tick(struct local_member *m)
{
	const struct writer *w = m->writers[0];
	const uint64_t now = clock_mono_ms();

	if (m->is_closed)
		return;
	if (m->directory != NULL && m->clocks.due_ms != 0 && now >= m->clocks.due_ms)
		clock_exchange_ask_directory(m);
	for (size_t i = 0; i < w->count; i++) {
		struct link *l = w->peers[i].link;

		if (l != NULL && l->clock_due_ms != 0 && now >= l->clock_due_ms)
			send_clock_reading(l);
	}
}
