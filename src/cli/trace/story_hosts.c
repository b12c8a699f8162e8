/* story_hosts.c - a thread for each host, so that those that are silent take their time together. */
#include "story.h"

#include "arena_grow.h"
#include "client_stream.h"
#include "thread.h"

static bool search_at_host(struct story_host *h)
{
	const struct story *s = h->story;

	if (h->protocol == STORY_UNKNOWN && !story_choose_protocol(h))
		return false;
	h->terms = buffer_bytes(&s->terms);
	if (!h->link.has_folded_terms) {
		h->is_limited = s->sender.n + s->recipient.n + s->subject.n > 0;
		if (s->has_folded_terms)
			h->terms = buffer_bytes(&s->older_terms);
	}
	if (h->terms.n == 0)
		return true;
	return h->protocol == STORY_LEGACY ? story_search_legacy(h) : story_search_http(h);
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
			take_story_line(s, h, bytes_trim(bytes_cut(&rest, '\n')));
		buffer_fini(&h->answer);
	}
	buffer_clear(&s->terms);
	s->has_folded_terms = false;
}

void story_collect(struct story *s, const struct cluster *c)
{
	s->host_count = 0;
	s->hosts = arena_array(&s->arena, c->front_count + c->member_count, sizeof(*s->hosts));
	for (size_t i = 0; i < c->front_count; i++)
		s->hosts[s->host_count++].node = &c->fronts[i];
	for (size_t i = 0; !s->is_of_frontends && i < c->member_count; i++) {
		/* Cyrus keeps no record. */
		if (cluster_server_kind(c, bytes_of(c->members[i].server)) != SERVER_FOREIGN)
			s->hosts[s->host_count++].node = &c->members[i];
	}
	story_follow(s);
	for (size_t i = 0; i < s->host_count; i++)
		client_stream_free(&s->hosts[i].stream);
}

bool story_has_all_hosts(const struct story *s)
{
	for (size_t i = 0; i < s->host_count; i++) {
		if (s->hosts[i].state != HOST_ANSWERED)
			return false;
	}
	return true;
}

bool story_has_limited_host(const struct story *s)
{
	for (size_t i = 0; i < s->host_count; i++) {
		if (s->hosts[i].is_limited)
			return true;
	}
	return false;
}

bool story_has_subjects(const struct story *s)
{
	for (size_t i = 0; i < s->host_count; i++) {
		if (s->hosts[i].records_subjects)
			return true;
	}
	return false;
}

void story_fini(struct story *s)
{
	buffer_fini(&s->older_terms);
	buffer_fini(&s->terms);
	map_fini(&s->names);
	map_fini(&s->lines);
	arena_fini(&s->arena);
}
