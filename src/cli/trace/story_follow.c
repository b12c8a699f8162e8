/* story_follow.c - a line about the message gives more of its names and places, and the next round asks for those.
 * Lines are joined by mailbox, UIDVALIDITY and UID, so hosts whose clocks differ lose none. */
#include "story.h"

#include <stdlib.h>

#include "arena_grow.h"
#include "trace_search.h"
#include "trace_sender.h"

#define STORY_ROUNDS_MAX 64

static bool add_story_term(struct story *s, const char *kind, struct bytes value, uint64_t uid)
{
	if (s->term_count == TRACE_TERMS_MAX) {
		s->is_cut = true;
		return false;
	}
	s->term_count++;
	buffer_addf(&s->terms, "%s ", kind);
	trace_value_write(&s->terms, value);
	if (uid != 0)
		buffer_addf(&s->terms, " %llu", (unsigned long long)uid);
	buffer_add_str(&s->terms, "\r\n");
	return true;
}

static bool is_story_name(const struct story *s, struct bytes name)
{
	return name.n > 0 && map_get(&s->names, name) != NULL;
}

void story_add_name(struct story *s, struct bytes name)
{
	name = bytes_sub(name, 0, TRACE_VALUE_MAX);
	if (name.n > 0 && !is_story_name(s, name) && add_story_term(s, "name", name, 0))
		(void)map_put(&s->names, name, s);
}

void story_add_mailbox(struct story *s, struct bytes mailbox)
{
	s->is_of_mailbox = true;
	(void)add_story_term(s, "mailbox", mailbox, 0);
}

static struct bytes folded_story_sender(struct story *s, struct bytes sender)
{
	struct buffer folded = { 0 };

	trace_sender_fold(sender, &folded);
	return arena_adopt(&s->arena, &folded);
}

/* The hosts are asked for only one of the four, which earlier releases know if it is the user. */
void story_add_search(struct story *s, struct bytes user, struct bytes sender, struct bytes recipient,
                      struct bytes subject)
{
	s->is_of_mailbox = true;
	s->user = user;
	s->sender = folded_story_sender(s, sender);
	s->recipient = folded_story_sender(s, recipient);
	s->subject = subject;
	s->has_folded_terms = user.n == 0;
	if (user.n > 0) {
		(void)add_story_term(s, "user", user, 0);
	} else if (subject.n > 0) {
		(void)add_story_term(s, "subject", subject, 0);
	} else if (sender.n == 0) {
		(void)add_story_term(s, "recipient", recipient, 0);
	} else {
		(void)add_story_term(s, "sender", sender, 0);
		buffer_add_str(&s->older_terms, "from ");
		trace_value_write(&s->older_terms, sender);
		buffer_add_str(&s->older_terms, "\r\n");
	}
}

struct bytes story_add_judged(struct story *s, struct bytes sender)
{
	s->is_of_mailbox = s->is_of_frontends = s->has_folded_terms = true;
	if (sender.n > 0)
		(void)add_story_term(s, "judged", sender, 0);
	return folded_story_sender(s, sender);
}

void story_add_recording(struct story *s, struct bytes account)
{
	s->is_of_mailbox = s->is_of_recording = s->is_of_frontends = true;
	(void)add_story_term(s, "recording", account, 0);
}

/* The message is in L's mailbox, or with IS_OLD was in its source. */
static void note_place(struct story *s, const struct trace_line *l, bool is_old, uint64_t uid)
{
	const struct story_place new = { .mailbox = l->text[is_old ? TRACE_OLD_MBOX : TRACE_MBOX],
		                         .uidvalidity = l->number[is_old ? TRACE_OLD_UIDVALIDITY : TRACE_UIDVALIDITY],
		                         .uid = uid,
		                         .since_us = l->time_us };

	for (size_t i = 0; i < s->place_count; i++) {
		struct story_place *p = &s->places[i];

		if (p->uid == uid && p->uidvalidity == new.uidvalidity &&bytes_equal(p->mailbox, new.mailbox)) {
			p->is_mailbox_gone = false;
			return;
		}
	}
	if (uid == 0 || new.mailbox.n == 0 || !add_story_term(s, "message", new.mailbox, uid))
		return;
	s->places = arena_grow(&s->arena, s->places, s->place_count, &s->place_cap, sizeof(new));
	s->places[s->place_count++] = new;
}

static void follow_names(struct story *s, struct story_event *e)
{
	const struct bytes *text = e->line.text;

	if (!e->is_told && !is_story_name(s, text[TRACE_ID]) && !is_story_name(s, text[TRACE_MSGID]) &&
	    !is_story_name(s, text[TRACE_QUEUE]) && !is_story_name(s, text[TRACE_JOB]) &&
	    !is_story_name(s, text[TRACE_RCPT_ID]))
		return;
	e->is_told = true;
	story_add_name(s, text[TRACE_MSGID]);
	story_add_name(s, text[TRACE_JOB]);
	story_add_name(s, text[TRACE_RCPT_ID]);
	/* The id of an IMAP command is also that of other messages. */
	if (bytes_equal_str(text[TRACE_VIA], "LMTP") || trace_is_of_mta(&e->line))
		story_add_name(s, text[TRACE_ID]);
	if (trace_is_of_mta(&e->line) || bytes_equal_str(text[TRACE_VIA], "filter"))
		story_add_name(s, text[TRACE_QUEUE]);
	note_place(s, &e->line, true, e->line.number[TRACE_OLD_UID]);
	note_place(s, &e->line, false, e->line.number[TRACE_UID]);
}

/* Here and below, P may move when a place is noted. */
static void follow_mailbox(struct story *s, struct story_event *e, struct story_place *p)
{
	const struct trace_line *l = &e->line;
	const bool is_rename = l->kind == TRACE_RENAMED;

	if (l->kind == TRACE_CREATED || p->is_expunged || p->uidvalidity != l->number[TRACE_UIDVALIDITY] ||
	    !bytes_equal(p->mailbox, l->text[is_rename ? TRACE_OLD_MBOX : TRACE_MBOX]) ||
	    (p->uid >= l->number[TRACE_UIDNEXT] && l->time_us < p->since_us))
		return;
	e->is_told = true;
	p->is_mailbox_gone = l->kind != TRACE_DEPARTED;
	if (is_rename)
		note_place(s, l, false, p->uid);
}

static void follow_message(struct story *s, struct story_event *e, struct story_place *p)
{
	const struct trace_line *l = &e->line;
	const bool is_copy = l->text[TRACE_OLD_MBOX].n > 0;
	uint64_t position;

	if (p->uidvalidity != l->number[is_copy ? TRACE_OLD_UIDVALIDITY : TRACE_UIDVALIDITY] ||
	    !bytes_equal(p->mailbox, l->text[is_copy ? TRACE_OLD_MBOX : TRACE_MBOX]) ||
	    (position = trace_uid_position(l, is_copy, p->uid)) == 0)
		return;
	e->is_told = true;
	e->uid = trace_uid_at(l, position);
	if (l->kind == TRACE_EXPUNGED)
		p->is_expunged = true;
	if (is_copy) {
		e->old_uid = p->uid;
		note_place(s, l, false, e->uid);
	}
}

static int compare_story_events(const void *a, const void *b)
{
	const struct story_event *x = a, *y = b;

	if (x->line.time_us != y->line.time_us)
		return x->line.time_us < y->line.time_us ? -1 : 1;
	return x->order < y->order ? -1 : x->order > y->order;
}

/* From the beginning, so that each place ends in its last state. */
static void replay_story(struct story *s)
{
	for (size_t i = 0; i < s->place_count; i++)
		s->places[i].is_expunged = s->places[i].is_mailbox_gone = false;
	for (size_t i = 0; i < s->event_count; i++) {
		struct story_event *e = &s->events[i];

		follow_names(s, e);
		for (size_t k = 0; k < s->place_count; k++) {
			if (trace_is_of_mailbox(&e->line))
				follow_mailbox(s, e, &s->places[k]);
			else
				follow_message(s, e, &s->places[k]);
		}
	}
}

/* The delivery's id and the reply's class if E defers or refuses a delivery; otherwise empty. */
static struct bytes verdict_key(struct story *s, const struct story_event *e)
{
	const struct trace_line *l = &e->line;

	if ((l->kind != TRACE_DEFERRED && l->kind != TRACE_REFUSED) || l->text[TRACE_ID].n == 0)
		return BYTES_NONE;
	return bytes_of(arena_printf(&s->arena, "%s %.*s", trace_events[l->kind], BYTES_FMT(l->text[TRACE_ID])));
}

/* A member and the frontend that passes on its reply both record it. A user's list shows what the MTA was told. */
static void hide_repeated_verdicts(struct story *s)
{
	struct map passed_on = { 0 };

	for (size_t i = 0; i < s->event_count; i++) {
		struct story_event *e = &s->events[i];

		if (e->host->node->server[0] == '\0' && verdict_key(s, e).n > 0)
			(void)map_put(&passed_on, verdict_key(s, e), e);
	}
	for (size_t i = 0; i < s->event_count; i++) {
		struct story_event *e = &s->events[i];

		if (e->host->node->server[0] != '\0' && map_get(&passed_on, verdict_key(s, e)) != NULL)
			e->is_told = false;
	}
	map_fini(&passed_on);
}

void story_follow(struct story *s)
{
	const bool is_search = s->user.n + s->sender.n + s->recipient.n + s->subject.n > 0;

	for (size_t round = 0; s->terms.n > 0 && round < STORY_ROUNDS_MAX; round++) {
		story_ask(s);
		if (s->event_count > 0)
			qsort(s->events, s->event_count, sizeof(*s->events), compare_story_events);
		if (!s->is_of_mailbox)
			replay_story(s);
		else if (is_search && round == 0)
			story_add_found_messages(s);
	}
	story_join_mta_events(s);
	story_share_header_fields(s);
	if (is_search)
		story_keep_wanted_events(s);
	story_hide_repeated_decisions(s);
	if (s->user.n > 0)
		hide_repeated_verdicts(s);
	s->is_cut = s->is_cut || s->terms.n > 0;
}
