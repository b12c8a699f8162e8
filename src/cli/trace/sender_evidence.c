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

struct evidence_search {
	const struct config *config;
	struct sender_evidence *evidence;
	struct bytes senders[SENDER_EVIDENCE_MAX]; /* the folded sender of each item */
	size_t count;
	struct map counted; /* by an item's index and a queue id */
};

static bool is_first_event_of_message(struct evidence_search *s, size_t index, struct bytes queue)
{
	struct buffer key = { 0 };
	bool is_first;

	if (queue.n == 0)
		return true;
	buffer_addf(&key, "%zu %.*s", index, BYTES_FMT(queue));
	is_first = map_put(&s->counted, buffer_bytes(&key), s) == NULL;
	buffer_fini(&key);
	return is_first;
}

static void count_for_senders(struct evidence_search *s, const struct trace_line *l)
{
	struct buffer author = { 0 };

	trace_sender_fold(l->text[TRACE_AUTHOR], &author);
	for (struct bytes rest = buffer_bytes(&author); rest.n > 0; rest = trace_sender_widen(rest)) {
		for (size_t i = 0; i < s->count; i++) {
			struct sender_evidence *e = &s->evidence[i];

			if (!bytes_equal(rest, s->senders[i]) || !is_for_recipients(s->config, l, e->user, e->domain))
				continue;
			if (is_first_event_of_message(s, i, l->text[TRACE_QUEUE]))
				count_judged_message(e, l);
		}
	}
	buffer_fini(&author);
}

void sender_evidence_collect(const struct config *config, const struct cluster *c, struct sender_evidence *evidence,
                             size_t count)
{
	struct story story = { .config = config, .timeout_ms = EVIDENCE_TIMEOUT_MS };
	struct evidence_search search = { .config = config, .evidence = evidence };

	search.count = count < SENDER_EVIDENCE_MAX ? count : SENDER_EVIDENCE_MAX;
	for (size_t i = 0; i < search.count; i++)
		search.senders[i] = story_add_judged(&story, evidence[i].sender);
	story_collect(&story, c);
	for (const struct story_event *e = story.events; e < story.events + story.event_count; e++) {
		if (bytes_equal_str(e->line.text[TRACE_VIA], "filter"))
			count_for_senders(&search, &e->line);
	}
	map_fini(&search.counted);
	story_fini(&story);
}
