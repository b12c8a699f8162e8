/* sender_evidence.c - searches the frontends' records for decisions at the port, and counts them by author. */
#include "sender_evidence.h"

#include <stdio.h>

#include "domain.h"
#include "story.h"
#include "trace_sender.h"

#define EVIDENCE_TIMEOUT_MS 2000

static bool is_for_recipients(const struct config *config, const struct trace_line *l, struct bytes user,
                              struct bytes domain)
{
	const struct bytes owner = l->text[TRACE_USER];

	if (user.n > 0)
		return bytes_equal(owner, user);
	if (domain.n == 0)
		return true;
	if (owner.n > 0 && domain_is_same(domain_of_user(config, owner), domain))
		return true;
	return domain_has_name(domain, l->text[TRACE_TO]);
}

static void count_judged_message(struct sender_evidence *e, const struct trace_line *l)
{
	const struct bytes client = l->text[TRACE_CLIENT];

	if (bytes_equal_str(l->text[TRACE_VERIFIED], "yes")) {
		e->verified++;
	} else if (bytes_equal_str(l->text[TRACE_VERIFIED], "no")) {
		e->unverified++;
		(void)snprintf(e->last_unverified_client, sizeof(e->last_unverified_client), "%.*s", BYTES_FMT(client));
	}
}

/* SENDERS has the folded sender of each item. */
static void count_for_senders(const struct trace_line *l, const struct bytes *senders, struct sender_evidence *evidence,
                              size_t count)
{
	struct buffer author = { 0 };

	trace_sender_fold(l->text[TRACE_AUTHOR], &author);
	for (struct bytes rest = buffer_bytes(&author); rest.n > 0; rest = trace_sender_widen(rest)) {
		for (size_t i = 0; i < count; i++) {
			if (bytes_equal(rest, senders[i]))
				count_judged_message(&evidence[i], l);
		}
	}
	buffer_fini(&author);
}

void sender_evidence_collect(const struct config *config, const struct cluster *c, struct bytes user,
                             struct bytes domain, struct sender_evidence *evidence, size_t count)
{
	struct story s = { .config = config, .timeout_ms = EVIDENCE_TIMEOUT_MS };
	struct bytes senders[SENDER_EVIDENCE_MAX];
	struct map counted = { 0 };

	for (size_t i = 0; i < count; i++)
		evidence[i] = (struct sender_evidence){ .sender = evidence[i].sender };
	if (count > SENDER_EVIDENCE_MAX)
		count = SENDER_EVIDENCE_MAX;
	for (size_t i = 0; i < count; i++)
		senders[i] = story_add_judged(&s, evidence[i].sender);
	story_collect(&s, c);
	for (const struct story_event *e = s.events; e < s.events + s.event_count; e++) {
		const struct trace_line *l = &e->line;
		const struct bytes queue = l->text[TRACE_QUEUE];

		if (!bytes_equal_str(l->text[TRACE_VIA], "filter") || !is_for_recipients(config, l, user, domain))
			continue;
		if (queue.n == 0 || map_put(&counted, queue, &s) == NULL)
			count_for_senders(l, senders, evidence, count);
	}
	map_fini(&counted);
	story_fini(&s);
}
