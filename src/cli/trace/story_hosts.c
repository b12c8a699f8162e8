/* story_hosts.c - a thread for each host, so that those that are silent take their time together. */
#include "story.h"

#include "arena_grow.h"
#include "imap_ask.h"
#include "thread.h"

#define TRACE_CONNECT_MS 5000
#define TRACE_ANSWER_MAX (16u << 20)

static bool upgrade_to_trace(struct story_host *h, struct imap_asker *http, const char *address)
{
	struct buffer line = { 0 };
	bool ok;

	buffer_addf(&line, "GET /trace HTTP/1.1\r\nHost: %s\r\nConnection: Upgrade\r\nUpgrade: roost-trace\r\n\r\n",
	            address);
	ok = imap_asker_write(http, buffer_bytes(&line), &h->why);
	buffer_clear(&line);
	ok = ok && imap_asker_read(http, 0, &line, &h->why);
	if (bytes_starts(buffer_bytes(&line), BYTES_LIT("HTTP/1.1 404")))
		h->state = HOST_TOO_OLD;
	if (ok && !bytes_starts(buffer_bytes(&line), BYTES_LIT("HTTP/1.1 101")))
		ok = fault_set(&h->why, FAULT_TRANSIENT, "%s says: %.*s", address,
		               BYTES_FMT(bytes_trim(buffer_bytes(&line))));
	while (ok && bytes_trim(buffer_bytes(&line)).n > 0) {
		buffer_clear(&line);
		ok = imap_asker_read(http, 0, &line, &h->why);
	}
	buffer_fini(&line);
	return ok && imap_asker_write(http, BYTES_LIT("START\r\n"), &h->why);
}

static bool dial_for_trace(struct story_host *h)
{
	const struct imap_dial dial = { .scheme = "http",
		                        .address = h->node->at.at[SERVICE_ADMIN],
		                        .is_plain = true,
		                        .patience_ms = TRACE_CONNECT_MS };
	struct imap_asker *http;

	if (dial.address[0] == '\0')
		return fault_set(&h->why, FAULT_OPERATOR, "%s",
		                 h->node->is_up ? "it has no admin_listen" : "it is down");
	http = imap_asker_dial(&dial, &h->why);
	if (http != NULL && upgrade_to_trace(h, http, dial.address))
		h->asker = imap_asker_switch(http, h->story->config, "pop3", &h->why);
	imap_asker_free(&http);
	return h->asker != NULL;
}

/* "+OK oldest lost all|cut" */
static bool take_search_status(struct story_host *h, struct bytes line)
{
	if (!bytes_equal_str(trace_take(&line, ' '), "+OK") ||
	    !bytes_to_u64(trace_take(&line, ' '), INT64_MAX, &h->oldest_us) ||
	    !bytes_to_u64(trace_take(&line, ' '), INT64_MAX, &h->lost))
		return fault_set(&h->why, FAULT_TRANSIENT, "%.*s", BYTES_FMT(line));
	h->is_cut = h->is_cut || bytes_starts(line, BYTES_LIT("cut"));
	return true;
}

static bool search_at_host(struct story_host *h)
{
	if ((h->asker == NULL && !dial_for_trace(h)) ||
	    !imap_asker_write(h->asker, buffer_bytes(&h->story->terms), &h->why))
		return false;
	while (h->answer.n < TRACE_ANSWER_MAX) {
		const size_t at = h->answer.n;

		if (!imap_asker_read(h->asker, 0, &h->answer, &h->why))
			return false;
		if (!ascii_is_digit(h->answer.p[at]))
			return take_search_status(h, bytes_trim(bytes_from(buffer_bytes(&h->answer), at)));
	}
	return fault_set(&h->why, FAULT_LIMIT, "its answer has no end");
}

static void *ask_story_host(void *arg)
{
	struct story_host *h = arg;

	if (h->state == HOST_ANSWERED && !search_at_host(h) && h->state != HOST_TOO_OLD)
		h->state = HOST_FAILED;
	return NULL;
}

static void take_story_line(struct story *s, struct story_host *h, struct bytes text)
{
	struct story_event e = { .host = h, .order = s->event_count };

	if (map_put(&s->lines, text, h) != NULL || !trace_line_read(arena_copy(&s->arena, text), &s->arena, &e.line))
		return;
	if (e.line.kind == TRACE_GAP) {
		h->gap_lines += e.line.number[TRACE_COUNT];
		h->gap_us = e.line.time_us;
		return;
	}
	e.uid = e.line.number[TRACE_UID];
	e.old_uid = e.line.number[TRACE_OLD_UID];
	e.is_told = s->is_of_mailbox;
	s->events = arena_grow(&s->arena, s->events, s->event_count, &s->event_cap, sizeof(e));
	s->events[s->event_count++] = e;
}

void story_ask(struct story *s)
{
	buffer_add_str(&s->terms, "SEARCH\r\n");
	for (struct story_host *h = s->hosts; h < s->hosts + s->host_count; h++) {
		h->story = s;
		h->has_thread = thread_start(&h->thread, "trace", ask_story_host, h, NULL);
	}
	for (struct story_host *h = s->hosts; h < s->hosts + s->host_count; h++) {
		if (h->has_thread)
			(void)pthread_join(h->thread, NULL);
		else
			(void)ask_story_host(h);
		for (struct bytes rest = buffer_bytes(&h->answer); rest.n > 0;)
			take_story_line(s, h, bytes_trim(trace_take(&rest, '\n')));
		buffer_fini(&h->answer);
	}
	buffer_clear(&s->terms);
}

void story_hang_up(struct story *s)
{
	for (size_t i = 0; i < s->host_count; i++)
		imap_asker_free(&s->hosts[i].asker);
}
