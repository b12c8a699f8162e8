/* story_mta.c - Postfix logs the client, the Message-ID and the sender of a message in three lines, and repeats the
 * last at each attempt. They are shown as one event. */
#include "story.h"

struct queued_message {
	struct bytes user, client, via, msgid, sender;
	const struct story_event *accepted; /* the first one */
	bool has_outcome;                   /* an event other than OPENED and NAMED */
};

static struct queued_message *queued_message_of(struct story *s, struct map *messages, const struct story_event *e)
{
	const struct bytes id = e->line.text[TRACE_QUEUE];
	struct bytes key;

	if (!trace_is_of_mta(&e->line) || id.n == 0)
		return NULL;
	key = bytes_of(arena_printf(&s->arena, "%s %.*s", e->host->node->name, BYTES_FMT(id)));
	if (map_get(messages, key) == NULL)
		(void)map_put(messages, key, arena_zalloc(&s->arena, sizeof(struct queued_message)));
	return map_get(messages, key);
}

static void fill_text(struct bytes *text, struct bytes value)
{
	if (text->n == 0)
		*text = value;
}

static void learn_from_event(struct queued_message *m, const struct story_event *e)
{
	const struct trace_line *l = &e->line;

	fill_text(&m->msgid, l->text[TRACE_MSGID]);
	fill_text(&m->sender, l->text[TRACE_FROM]);
	if (l->kind == TRACE_MTA_OPENED) {
		m->user = l->text[TRACE_USER];
		m->client = l->text[TRACE_CLIENT];
		m->via = l->text[TRACE_VIA];
	} else if (l->kind != TRACE_MTA_NAMED) {
		m->has_outcome = true;
	}
	if (l->kind == TRACE_MTA_ACCEPTED && m->accepted == NULL)
		m->accepted = e;
}

static void complete_event(const struct queued_message *m, struct story_event *e)
{
	struct trace_line *l = &e->line;

	fill_text(&l->text[TRACE_MSGID], m->msgid);
	fill_text(&l->text[TRACE_FROM], m->sender);
	fill_text(&l->text[TRACE_USER], m->user);
	if (l->kind == TRACE_MTA_ACCEPTED) {
		l->text[TRACE_CLIENT] = m->client;
		l->text[TRACE_VIA] = m->via;
	}
	if (l->kind == TRACE_MTA_NAMED || (l->kind == TRACE_MTA_OPENED && m->has_outcome) ||
	    (l->kind == TRACE_MTA_ACCEPTED && e != m->accepted))
		e->is_told = false;
}

void story_join_mta_events(struct story *s)
{
	struct map messages = { 0 };

	for (size_t pass = 0; pass < 2; pass++) {
		for (size_t i = 0; i < s->event_count; i++) {
			struct queued_message *m = queued_message_of(s, &messages, &s->events[i]);

			if (m != NULL && pass == 0)
				learn_from_event(m, &s->events[i]);
			else if (m != NULL)
				complete_event(m, &s->events[i]);
		}
	}
	map_fini(&messages);
}
