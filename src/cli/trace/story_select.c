/* story_select.c - selects the events for a search by user, sender, recipient and subject. The hosts are asked for one
 * of these, and then for the other events of the messages that were found. */
#include "story.h"

#include "mime.h"
#include "trace_sender.h"

/* The name that L shares with the other events of its delivery. The id of an IMAP command is also that of other
 * messages. */
static struct bytes delivery_name_of(const struct trace_line *l)
{
	if (l->text[TRACE_QUEUE].n > 0)
		return l->text[TRACE_QUEUE];
	if (bytes_equal_str(l->text[TRACE_VIA], "LMTP"))
		return l->text[TRACE_ID];
	return l->text[TRACE_JOB];
}

/* For a user, only a message that they have submitted has events that do not name them. */
void story_add_found_messages(struct story *s)
{
	for (size_t i = s->event_count; i-- > 0;) {
		const struct trace_line *l = &s->events[i].line;

		if (s->user.n == 0 || l->kind == TRACE_MTA_OPENED)
			story_add_name(s, delivery_name_of(l));
	}
}

static void share_field(struct story *s, enum trace_text field)
{
	struct map known = { 0 };

	for (size_t i = 0; i < s->event_count; i++) {
		struct trace_line *l = &s->events[i].line;

		if (l->text[field].n > 0 && delivery_name_of(l).n > 0)
			(void)map_put(&known, delivery_name_of(l), &l->text[field]);
	}
	for (size_t i = 0; i < s->event_count; i++) {
		struct trace_line *l = &s->events[i].line;
		const struct bytes *value = map_get(&known, delivery_name_of(l));

		if (l->text[field].n == 0 && value != NULL)
			l->text[field] = *value;
	}
	map_fini(&known);
}

void story_share_header_fields(struct story *s)
{
	share_field(s, TRACE_AUTHOR);
	share_field(s, TRACE_SUBJECT);
}

/* The queue ids of the user's submissions have also found the deliveries to other users. */
static bool is_of_wanted_user(const struct story *s, const struct trace_line *l)
{
	if (s->user.n == 0 || trace_is_of_mta(l) || bytes_equal(l->text[TRACE_USER], s->user))
		return true;
	return l->kind == TRACE_JUDGED && bytes_equal_str(l->text[TRACE_OUTCOME], "refuse");
}

static bool is_of_wanted_sender(const struct story *s, const struct trace_line *l)
{
	if (s->sender.n == 0)
		return true;
	return trace_sender_includes(s->sender, l->text[TRACE_FROM]) ||
	       trace_sender_includes(s->sender, l->text[TRACE_AUTHOR]);
}

static bool is_for_wanted_recipient(const struct story *s, const struct trace_line *l)
{
	return s->recipient.n == 0 || trace_sender_includes(s->recipient, l->text[TRACE_TO]);
}

/* Postfix replaces an alias by its targets, so only the first events of a delivery name the alias. */
static void find_wanted_deliveries(struct story *s, struct map *names_r)
{
	for (size_t i = 0; s->recipient.n > 0 && i < s->event_count; i++) {
		const struct trace_line *l = &s->events[i].line;

		if (delivery_name_of(l).n > 0 && is_for_wanted_recipient(s, l))
			(void)map_put(names_r, delivery_name_of(l), s);
	}
}

void story_keep_wanted_events(struct story *s)
{
	struct map deliveries = { 0 };
	size_t kept = 0;

	find_wanted_deliveries(s, &deliveries);
	for (size_t i = 0; i < s->event_count; i++) {
		const struct trace_line *l = &s->events[i].line;

		if (!is_of_wanted_user(s, l) || !is_of_wanted_sender(s, l))
			continue;
		if (!is_for_wanted_recipient(s, l) && map_get(&deliveries, delivery_name_of(l)) == NULL)
			continue;
		if (mime_casemap_contains(l->text[TRACE_SUBJECT], s->subject))
			s->events[kept++] = s->events[i];
	}
	s->event_count = kept;
	map_fini(&deliveries);
}
